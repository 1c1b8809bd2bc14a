#!/bin/sh
# Creates the simulated machines of machines.ts, which sets the variables in capitals.
#
# `guard` runs on the host. All other commands run in the room: the namespaces that hold the switch,
# the machines' disks and one systemd-nspawn for each running machine.
set -eu
umask 022
room=/run/room

# Control groups outlive their processes, so they are the only state that needs to be removed.
guard() {
  hierarchy=$(findmnt --noheadings --first-only --types cgroup2 --output TARGET)
  group=$(mktemp -d "$hierarchy$(sed -n 's/^0:://p' /proc/self/cgroup)/cairn-machines-XXXXXX")
  chmod 755 "$group"
  unshare --net --mount --pid --fork --kill-child "$0" open_room "$hierarchy" "${group#"$hierarchy"}" || true
  find "$group" -depth -type d -delete
}

# Prints the host's process id of the room, and lasts until its input is closed.
open_room() {
  read -r pid _ </proc/self/stat
  mount -t proc proc /proc
  # The machines get only the unified hierarchy, even if the host also has the legacy ones.
  mount --bind "$1" /sys/fs/cgroup
  mount -t tmpfs -o mode=755 run /run
  mkdir $room $room/keys
  mkdir -m 1777 $room/shared
  ln -s "/sys/fs/cgroup$2" $room/cgroup
  ip link add switch type bridge
  ip link set switch up

  ssh-keygen -q -t ed25519 -N '' -f $room/id_ed25519
  echo 127.0.0.1 localhost >$room/hosts
  for name in $NAMES; do
    ssh-keygen -q -t ed25519 -N '' -f "$room/keys/$name"
    address=10.0.0.$(number_of "$name")
    echo "$address $name" >>$room/hosts
    echo "$name,$address $(cat "$room/keys/$name.pub")" >>$room/known_hosts
  done
  echo "$pid"
  # Not "exec": the shell also waits for processes that lost their parent.
  cat >/dev/null
}

number_of() {
  printf '%s\n' $NAMES | grep -nxF -- "$1" | cut -d : -f 1
}

# Gives a stopped machine a new disk, with the host's /usr and /etc underneath.
format() {
  disk=$room/disks/$1
  if [ -e "$disk" ]; then umount --lazy "$disk"; fi
  mkdir -p "$disk"
  mount -t tmpfs -o mode=755 disk "$disk"
  mkdir "$disk/root"
  cd "$disk/root"
  for directory in etc usr; do
    mkdir $directory ../$directory ../$directory.work
    mount -t overlay -o "lowerdir=/$directory,upperdir=$disk/$directory,workdir=$disk/$directory.work" overlay $directory
  done
  for link in /bin /sbin /lib*; do
    if [ -L "$link" ]; then cp -P "$link" .; fi
  done
  mkdir -p home mnt opt var/lib var/log/journal
  mkdir -m 700 root

  echo "$1" >etc/hostname
  rm -f etc/machine-id etc/resolv.conf etc/environment etc/fstab
  systemd-id128 new >etc/machine-id
  cp $room/hosts etc/hosts
  sed -i 's/^hosts:.*/hosts: files/' etc/nsswitch.conf

  # Hide an installation on the host.
  rm -rf etc/cairn usr/lib/sysusers.d/cairn.conf usr/lib/node_modules/@cairn usr/local/lib/node_modules/@cairn
  rm -f usr/bin/cairn usr/local/bin/cairn
  ln -sf /run/nodejs/bin/node /run/nats-server usr/local/bin
  ln -sf /run/npm/bin/npm-cli.js usr/local/bin/npm

  select_services
  create_users "$1"
  configure_npm "$1"
  configure_ssh "$1"
}

# Disables all of the host's services, except for the journal, D-Bus and sshd.
select_services() {
  units=usr/lib/systemd/system
  rm -rf etc/systemd/system $units/*.target.wants $units-generators etc/systemd/system-generators
  wants=etc/systemd/system/sysinit.target.wants
  mkdir -p $wants etc/systemd/system/multi-user.target.wants
  for unit in systemd-journald.service systemd-journal-flush.service systemd-tmpfiles-setup.service dbus.socket; do
    ln -s /$units/$unit $wants
  done
  ln -s /$units/ssh.service /$units/dbus.service etc/systemd/system/multi-user.target.wants
  ln -s /$units/multi-user.target etc/systemd/system/default.target
  # This module would start logind and a service manager for each user of sudo.
  sed -i /pam_systemd/d etc/pam.d/common-session*
  # The host's other rules would recreate the directories of its services, or refuse logins.
  find usr/lib/tmpfiles.d etc/tmpfiles.d -name '*.conf' ! -name systemd.conf ! -name var.conf ! -name tmp.conf -delete
}

create_users() {
  grep -q ^ubuntu: etc/passwd || useradd --prefix "$PWD" ubuntu
  # sshd refuses a locked account, even for a key. An asterisk only matches no password.
  usermod --prefix "$PWD" --password '*' --shell /bin/bash --home /home/ubuntu ubuntu
  usermod --prefix "$PWD" --password '*' --shell /bin/bash root
  echo 'ubuntu ALL=(ALL) NOPASSWD: ALL' >etc/sudoers.d/ubuntu
  for home in root home/ubuntu; do
    mkdir -p $home/.ssh
    cp $room/id_ed25519.pub $home/.ssh/authorized_keys
  done
  if [ "$1" = administrator ]; then cp $room/id_ed25519 root/.ssh; fi
  chown -R "$(grep ^ubuntu: etc/passwd | cut -d : -f 3,4)" home/ubuntu
}

# The cache stands in for a mirror: an installation that ignores the global configuration fails.
configure_npm() {
  mkdir -p usr/local/etc root/.npm/mirror
  printf '%s\n' prefix=/usr/local offline=true >root/.npmrc
  printf '%s\n' "registry=$NPM_REGISTRY" cache=/root/.npm/mirror audit=false fund=false \
    update-notifier=false >usr/local/etc/npmrc
  if [ -e "$NPM_CACHE/_cacache" ]; then cp -R "$NPM_CACHE/_cacache" root/.npm/mirror; fi
  # The administrator also installs old releases by hand, with --prefix.
  if [ "$1" = administrator ]; then ln -s mirror/_cacache root/.npm; fi
}

configure_ssh() {
  rm -rf etc/ssh
  mkdir etc/ssh
  cp "$room/keys/$1" etc/ssh/ssh_host_ed25519_key
  cp $room/known_hosts etc/ssh/ssh_known_hosts
  # The default key exchange takes several times as much CPU time.
  printf '%s\n' 'HostKey /etc/ssh/ssh_host_ed25519_key' 'KexAlgorithms curve25519-sha256' \
    'PasswordAuthentication no' 'KbdInteractiveAuthentication no' 'Subsystem sftp internal-sftp' \
    >etc/ssh/sshd_config
}

# Returns when the machine has started its enabled units.
start() {
  [ ! -e "$room/$1.pid" ] || { echo "$1 is already running." >&2; exit 1; }
  number=$(number_of "$1")
  ip netns add "$1"
  # The peers of a replaced machine have cached its hardware address.
  ip link add "port$number" type veth peer name eth0 address "$(printf 02:00:00:00:00:%02x "$number")" netns "$1"
  ip link set "port$number" master switch up
  ip -netns "$1" address add "10.0.0.$number/24" dev eth0
  ip -netns "$1" link set eth0 up
  ip -netns "$1" link set lo up

  "$0" boot "$1" </dev/null >"$room/$1.log" 2>&1 &
  until init=$(pgrep --parent $! --exact systemd) && has_booted "$init"; do
    [ -e /proc/$! ] || { cat "$room/$1.log" >&2; exit 1; }
    sleep 0.05
  done
  echo "$init" >"$room/$1.pid"
}

has_booted() {
  case $(nsenter --target "$1" --all systemctl is-system-running --wait 2>/dev/null) in
    running | degraded) ;;
    *) return 1 ;;
  esac
}

# Node.js may need the shared libraries that are installed beside it, so its whole prefix is mounted.
boot() {
  group=$(mktemp -d "$room/cgroup/$1-XXXXXX")
  chmod 755 "$group"
  echo $$ >"$group/cgroup.procs"
  exec systemd-nspawn --boot --directory "$room/disks/$1/root" --machine "$1" \
    --register no --keep-unit --settings no --link-journal no --resolv-conf off --timezone off \
    --console read-only --network-namespace-path "/run/netns/$1" --bind $room/shared:/mnt \
    --bind-ro "$CHECKOUT:/run/checkout" --bind-ro "$PACKAGE:/run/package" \
    --bind-ro "$NODE_PREFIX:/run/nodejs" --bind-ro "$NPM:/run/npm" --bind-ro "$NATS_SERVER:/run/nats-server"
}

# The cable is pulled first, so that no connection is closed properly.
stop() {
  [ -e "$room/$1.pid" ] || return 0
  init=$(cat "$room/$1.pid")
  nspawn=$(ps -o ppid= -p "$init" | tr -d ' ')
  rm "$room/$1.pid"
  ip link delete "port$(number_of "$1")"
  ip netns delete "$1"
  kill -KILL "$init"
  # systemd-nspawn holds a lock on the disk until it exits.
  while [ -e "/proc/$nspawn" ]; do sleep 0.02; done
}

replace() {
  stop "$1"
  format "$1"
  start "$1"
}

run() {
  [ -e "$room/$1.pid" ] || { echo "$1 is not running." >&2; exit 255; }
  exec nsenter --target "$(cat "$room/$1.pid")" --all \
    env -i --chdir /root PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/root \
    timeout "$2" sh -c "$3"
}

"$@"
