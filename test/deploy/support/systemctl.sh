#!/bin/sh
# Does with the units of deploy/systemd what systemd would, as far as the commands of the documentation need it: it starts
# their command as their user, with their environment, credentials and directories. Sandboxing is left out.
set -e
verb=$1
shift
case $verb in
  daemon-reload | enable) exit ;;
  cat) # --no-pager -- cairn@orderer1.service
    for unit; do :; done
    exec cat "/etc/systemd/system/${unit%@*}@.service"
    ;;
esac

for unit; do
  case $unit in
    *@*) file=/etc/systemd/system/${unit%@*}@.service ;;
    *) file=/etc/systemd/system/$unit.service ;;
  esac
  credentials=/run/credentials/$unit
  running=/run/$unit.pid
  # systemd reads \x27 as a quote that belongs to the value.
  values() {
    sed -n "s/^$1=//p" "$file" |
      sed "s|%i|${unit#*@}|g; s|%d|$credentials|g; s|%H|$(hostname)|g; s|\\\\x27|\\\\'|g"
  }

  start() {
    user=$(values User)
    user=${user:-nobody}
    install -d -m 755 /run/credentials
    install -d -m 500 -o "$user" "$credentials"
    for each in $(values LoadCredential); do
      install -m 400 -o "$user" "${each#*:}" "$credentials/${each%%:*}"
    done
    for each in $(values StateDirectory); do
      # Only the last directory is given to the user, with its content if it had another owner.
      [ -d "/var/lib/$each" ] || install -d -m 700 -o "$user" "/var/lib/$each"
      [ "$(stat -c %U "/var/lib/$each")" = "$user" ] || chown -R "$user:" "/var/lib/$each"
    done
    for each in $(values LogsDirectory); do install -d -m 750 -o "$user" "/var/log/$each"; done
    {
      values Environment
      for each in $(values EnvironmentFile); do
        # A "-" before the path: the file may be missing.
        case $each in -*) [ -e "${each#-}" ] || continue ;; esac
        cat "${each#-}"
      done
    } >"/run/$unit.env"
    env -i PATH="$PATH" setsid sh -c 'set -a; . "$1"; set +a; eval "exec setpriv --reuid=$2 --regid=$(id -g "$2") --clear-groups --no-new-privs $3"' \
      start "/run/$unit.env" "$user" "$(values ExecStart)" </dev/null >>"/var/log/$unit.log" 2>&1 &
    echo $! >"$running"
  }

  stop() {
    [ -e "$running" ] || return 0
    signal=$(values KillSignal | sed s/^SIG//)
    pid=$(cat "$running")
    kill -s "${signal:-TERM}" "$pid"
    while kill -0 "$pid" 2>/dev/null; do sleep 0.05; done
    rm "$running"
  }

  case $verb in
    start) start ;;
    stop) stop ;;
    restart) stop && start ;;
    try-reload-or-restart) [ ! -e "$running" ] || kill -HUP "$(cat "$running")" ;;
    *) echo "There is no $verb here." >&2 && exit 1 ;;
  esac
done
