/**
 * Reloads a NATS server, and confirms that it has accepted its configuration. `systemctl reload` only
 * sends a signal. A server that rejects the files logs the reason, and keeps admitting its old users.
 */
import { httpGetCommand, markerOf, NATS_MONITOR_URL } from './inspect.ts';

const WAIT_S = 30;

/**
 * The marker stays until the server has loaded the files, so a repeated command tries again. If
 * `isRestartOwed`, a rejection is no failure, because the files may have changes that need the restart.
 * A server without a monitoring port is reloaded too, because a revocation must not wait for a confirmation.
 */
export function reloadCommands(isRestartOwed: boolean): string {
  const failure = `fail "NATS has not accepted its new configuration, so it may still admit its old users:
$refusal
Correct that in the cluster directory, and run \\"cairn deploy\\". For a setting that NATS cannot reload, run \\"cairn deploy --restart\\"."`;
  return `loaded_at() {
  ${httpGetCommand(`${NATS_MONITOR_URL}/varz`)} | sed -n 's/.*"config_load_time": *"\\([^"]*\\)".*/\\1/p'
}
reload_nats() {
  deadline=$(($(date +%s) + ${WAIT_S}))
  keep_waiting() { [ "$(date +%s)" -lt $deadline ] && sleep 0.2; }
  refusal='It does not respond at ${NATS_MONITOR_URL}.'
  until before=$(loaded_at); [ -n "$before" ]; do
    keep_waiting || { systemctl reload nats-server >/dev/null 2>&1; return 1; }
  done
  since=$(date +%s.%6N)
  refusal=$(systemctl reload nats-server 2>&1) || return 1
  until after=$(loaded_at); [ -n "$after" ] && [ "$after" != "$before" ]; do
    refusal=$(journalctl --no-pager --quiet -o cat -u nats-server --since "@$since" |
      sed -n 's/.*Failed to reload server configuration: //p' | tail -n 1 | cut -c 1-600)
    [ -z "$refusal" ] || return 1
    refusal='It has not confirmed the reload within ${WAIT_S} s. See "journalctl -u nats-server" there.'
    keep_waiting || return 1
  done
}
if reload_nats; then rm -f ${markerOf('reload')}; else ${isRestartOwed ? ':' : failure}; fi`;
}
