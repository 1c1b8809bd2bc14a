#!/bin/sh
# Mounts a volume, and removes it when standard input closes, so that it cannot outlive a benchmark.
# Usage: guard.sh TOOLS IMAGE SPEED
# Prints the number of the loop device, the id of the FUSE process and the volume's directory.
set -eu
trap '' PIPE
number='' server=''
# The benchmark's own directory is deleted as soon as it exits, so nothing here may depend on it.
directory=$(mktemp -d "${TMPDIR:-/tmp}/cairn-volume-XXXXXX")

# Processes that are being killed still have their files open.
retry() {
  for _ in $(seq 600); do
    "$@" 2>/dev/null && return
    sleep 0.1
  done
  "$@"
}

remove() {
  set +e
  if mountpoint -q "$directory/mount"; then umount --lazy "$directory/mount"; fi
  # This also releases copies of the mount in other namespaces.
  rmdir "$directory/mount"
  if [ -n "$number" ]; then
    losetup --detach "/dev/loop$number"
    retry "$directory/loop-device" "$number"
  fi
  umount --lazy "$directory/file" 2>/dev/null
  if [ -n "$server" ]; then kill "$server" 2>/dev/null; fi
  wait
  rm -rf --one-file-system "$directory"
}
trap remove EXIT
trap exit HUP INT TERM

mkdir "$directory/mount"
cp "$1/loop-device" "$directory"
: >"$directory/file"
echo "$3" >"$directory/speed"
"$1/slow-disk" "$2" "$directory/file" "$directory/speed" </dev/null >&2 &
server=$!
until [ -s "$directory/file" ]; do
  kill -0 "$server"
  sleep 0.05
done
number=$("$directory/loop-device")
losetup --direct-io=on --sector-size 4096 "/dev/loop$number" "$directory/file"
queue=/sys/block/loop$number/queue
echo none >"$queue/scheduler"
echo 0 >"$queue/rotational"
# Cloud providers count a larger request as several operations.
echo 256 >"$queue/max_sectors_kb"
mount -o noatime "/dev/loop$number" "$directory/mount"
echo "$number $server $directory"
cat >/dev/null
