#!/usr/bin/env bash
# Runs the container engine of engine.ts, which sets the variables in capitals. All commands run in the
# engine's own network, mount and PID namespaces.
set -euo pipefail
umask 022
export PATH=/run/bin:$PATH DOCKER_HOST=unix:///run/engine.sock DOCKER_CONFIG=/run/docker-config

# Prints the host's process id of the namespaces, and lasts until its input is closed.
serve() {
  read -r pid _ </proc/self/stat
  mount -t proc proc /proc
  for directory in /run /dev/shm; do mount -t tmpfs tmpfs $directory; done
  mkdir /run/bin "$WORK/files"
  mount --bind "$WORK/files" /mnt
  ip link set lo up

  share_cpu
  "start_$ENGINE" </dev/null >"$WORK/engine.log" 2>&1
  until [ -S /run/engine.sock ]; do
    [ -n "$(jobs -r)" ] || { cat "$WORK/engine.log" >&2; exit 1; }
    sleep 0.1
  done
  if [ "$ENGINE" = podman ]; then run_health_checks </dev/null >/dev/null 2>&1 & fi

  substitute nats "$NATS_SERVER"
  substitute prom/prometheus "$(command -v prometheus)" --change 'ENTRYPOINT ["prometheus"]'
  substitute grafana/grafana "$(command -v sleep)" --change 'CMD ["sleep", "infinity"]'
  echo "$pid"
  cat >/dev/null
  # Control groups outlive their processes, unless the engine removes them.
  docker ps --all --quiet | xargs --no-run-if-empty docker rm --force >/dev/null
}

# Usage: install_client COMMAND...
install_client() {
  cat >/run/bin/docker <<END
#!/bin/sh
if [ "\$1" = compose ]; then shift; exec ${COMPOSE@Q} "\$@"; fi
exec ${*@Q} "\$@"
END
  chmod +x /run/bin/docker
}

start_docker() {
  install_client "$(command -v docker)"
  echo '{}' >/run/daemon.json
  dockerd --config-file /run/daemon.json --host "$DOCKER_HOST" --data-root "$WORK/storage" &
}

start_podman() {
  # Before netavark 1.9, the bridge takes the lowest hardware address of its ports, which changes as
  # containers start and stop. Unless it announces the change, they lose DNS for up to a minute.
  echo 1 >/proc/sys/net/ipv4/conf/all/arp_notify
  install_client podman --root "$WORK/storage" --network-config-dir /run/networks --runtime runc \
    --cgroup-manager cgroupfs --events-backend file
  docker system service --time 0 "$DOCKER_HOST" &
}

# With version 1 of control groups, all containers together get the CPU share of a single process, and
# starve beside other tests. Until the engine exits, it gets the share of its eight servers.
share_cpu() {
  local group=/sys/fs/cgroup/cpu/${ENGINE/podman/libpod_parent}
  [ -w /sys/fs/cgroup/cpu/cpu.shares ] || return 0
  mkdir -p "$group"
  trap "echo $(cat "$group/cpu.shares") >$group/cpu.shares" EXIT
  echo 8192 >"$group/cpu.shares"
  echo $$ >"$group/cgroup.procs"
}

# Podman schedules health checks with systemd timers, which are unavailable here. To save CPU time, this
# loop skips a healthy container until it restarts.
run_health_checks() {
  while sleep 2; do
    for id in $(docker ps --format '{{.ID}} {{.Status}}' | awk '/starting|unhealthy/ { print $1 }'); do
      docker healthcheck run "$id" || true
    done
  done
}

# Usage: substitute NAME PROGRAM OPTION...
# Imports BusyBox and one of the host's programs, under the tag that compose.yaml pins for NAME.
substitute() {
  local root=$WORK/substitute image
  image=$(sed -n "s|^ *image: \($1:.*\)|\1|p" "$CHECKOUT/deploy/compose/compose.yaml")
  [[ $image == */* ]] || image=library/$image
  for program in "$(command -v busybox)" "$2"; do
    install -D "$program" "$root/bin/${program##*/}"
    for library in $(ldd "$program" 2>/dev/null | grep -o '/[^ ]*'); do
      install -D "$library" "$root$library"
    done
  done
  for applet in $(busybox --list); do
    [ -e "$root/bin/$applet" ] || ln -s busybox "$root/bin/$applet"
  done
  tar -C "$root" -c . | docker import --change 'ENV PATH=/bin' "${@:3}" - "docker.io/$image" >/dev/null 2>&1
  rm -r "$root"
}

run() {
  cd /mnt
  exec timeout "$1" bash -c "$2"
}

"$@"
