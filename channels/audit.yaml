# yaml-language-server: $schema=./channel.schema.json
#
# A second channel on the same orderers, with its own Raft group. Its blocks are small and are cut quickly.
channel: audit
description: A low volume of small records that should be committed quickly.
members: all
batch:
  maxTransactions: 100
  preferredBytes: 65536
  maxTransactionBytes: 32768
  timeoutMs: 20
