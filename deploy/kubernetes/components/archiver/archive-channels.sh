#!/bin/sh
# Archives every channel in turn, including channels that are created later. A failure is logged and
# retried in the next round, so that one channel cannot hold up the others.
while :; do
  listing=$(cairn channel list --json) || { echo "$listing" >&2; sleep 10; continue; }
  names='JSON.parse(fs.readFileSync(0)).channels.map(({ channel }) => channel).join(" ")'
  for channel in $(printf %s "$listing" | node --print "$names"); do
    state=/etc/cairn/states/$channel.state
    if [ -e "$state" ]; then set -- --state "$state"; else set --; fi
    cairn archive --channel "$channel" --to /archive --once "$@"
  done
  sleep 300
done
