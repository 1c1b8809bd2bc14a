# yaml-language-server: $schema=./channel.schema.json
#
# A channel definition. "cairn init" creates the genesis block from it once. Later edits have no effect.
channel: mychannel
description: The channel used in the examples.
members: all
