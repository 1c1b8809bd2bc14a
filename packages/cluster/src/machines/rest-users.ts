/**
 * Confirms that a running orderer enforces the deployed list of REST users. An orderer checks its
 * users file for changes on every request, so it remains to show that it uses this file, and can read it.
 */
import { posix } from 'node:path';
import { parseOrdererFile } from '@cairn/daemon/config';
import { unavailable } from '@cairn/toolkit';
import { readHttpUsers } from '../directory/user-lists.ts';
import { httpGetCommand } from './inspect.ts';
import { configPathOf, unitOf } from './layout.ts';
import { localAuthorityOf, type MachineContext, waitForService } from './services.ts';
import { type Host, labelOf, quote, runScript } from './ssh.ts';

const USERS_PATH = '/etc/cairn/http-users.json';

/** The process's own variables include those of a drop-in, which the cluster directory does not know. */
async function readHttpSettings(machine: Host, { clusterDir, observer }: MachineContext) {
  const script = `pid=$(systemctl show --value -p MainPID ${quote(unitOf(machine, 'orderer'))})
grep -sz ^CAIRN_ /proc/$pid/environ | report variables`;
  const variables = (await runScript(machine, script, observer))('variables')
    .split('\0')
    .flatMap((text) => (text.startsWith('CAIRN_HTTP_') ? [text.split(/=(.*)/s, 2)] : []));
  return parseOrdererFile(clusterDir.ordererFile(machine.name), Object.fromEntries(variables)).http;
}

async function probe(machine: Host, context: MachineContext) {
  const { host, port, tls, usersFile = USERS_PATH } = await readHttpSettings(machine, context);
  const path = posix.resolve(posix.dirname(configPathOf(machine.name)), usersFile);
  const url = `${tls === undefined ? 'http' : 'https'}://${localAuthorityOf(host, port)}/v1/channels`;
  const script = `[ ${quote(path)} -ef ${USERS_PATH} ] || echo yes | report other-file
${httpGetCommand(url)} | sed -n 1p | report status`;
  const reported = await runScript(machine, script, context.observer);
  const otherFile = reported('other-file') === '' ? null : path;
  // With port 0, the orderer chooses a port that is not known here.
  return { url, otherFile, status: port === 0 ? '401' : reported('status').trim() };
}

export async function requireRestUsers(machine: Host, context: MachineContext): Promise<void> {
  if (!readHttpUsers(context.clusterDir).tokensRequired) return;
  let result = await probe(machine, context);
  if (result.status === '') {
    await waitForService(machine, 'orderer', 'started', context);
    result = await probe(machine, context);
  }
  const { url, otherFile, status } = result;
  const journal = `Run "journalctl -u ${unitOf(machine, 'orderer')}" there for the cause`;
  const fail = (fault: string) =>
    unavailable('INCOMPLETE', `The REST API of ${labelOf(machine)} ${fault}.`);
  if (otherFile !== null) {
    throw fail(
      `reads its users from ${otherFile}, so it may accept tokens that you have revoked. Set CAIRN_HTTP_USERS_FILE=${USERS_PATH} in cairn.env, remove any other value of that variable, and run "cairn deploy --restart"`,
    );
  }
  if (status === '401') return;
  if (status === '200') {
    throw fail(
      `accepts requests without a token, because it started without ${USERS_PATH}. Run "cairn deploy --restart"`,
    );
  }
  const response = status === '' ? 'does not respond' : `responds with ${status} instead of 401`;
  throw fail(`${response} at ${url}. ${journal}, and then run "cairn deploy"`);
}
