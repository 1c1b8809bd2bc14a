/**
 * Lets only the current copy of a cluster directory change the machines.
 *
 * A command claims every reachable machine before it changes any: under the machine's lock, it
 * replaces the deployment that it has inspected with its own. Claims are made in the order of the
 * names, so two copies compete for the same machine first, and the loser has changed nothing.
 */
import { existsSync } from 'node:fs';
import { describeFailure, readFileOrFail, readTextOrFail, rejected } from '@cairn/toolkit';
import { readMachines } from '../directory/machines-file.ts';
import { certificatesIn } from '../directory/organization-file.ts';
import type { ClusterDirectory } from '../directory/paths.ts';
import { sortedByName } from '../directory/user-lists.ts';
import type { Observer } from '../observer.ts';
import {
  beginDeployment,
  type Deployment,
  follows,
  formatDeployment,
  parseDeployment,
  readHistory,
} from './history.ts';
import { AUTHORITY_PATH, digestOf, loginPathOf } from './layout.ts';
import { findReadmissions, type UserLists } from './readmissions.ts';
import { type Host, labelOf, quote, type Reports, runScript } from './ssh.ts';
import { writeCommands } from './transfer.ts';

interface ClaimContext {
  readonly clusterDir: ClusterDirectory;
  readonly observer: Observer;
}

const DEPLOYMENT_PATH = '/etc/cairn/deployment';
const REVISION_PATH = '/etc/cairn/revision';
const LIST_PATHS: UserLists = {
  nats: '/etc/cairn/nats/users.conf',
  httpUsers: '/etc/cairn/http-users.json',
  httpAccess: '/etc/cairn/http-access.json',
};

/** What a machine reports about its latest deployment. */
export interface MachineRecord {
  readonly deployment: Deployment;
  readonly lists: UserLists;
  /** The digests of the files behind `deployment`, and of those together with the user lists. */
  readonly deploymentDigest: string;
  readonly digest: string;
}

export interface RecordedMachine {
  readonly machine: Host;
  readonly record: MachineRecord;
}

const read = (...paths: string[]): string => `{ cat ${paths.join(' ')} 2>/dev/null || true; }`;
const digest = (...paths: string[]): string => `${read(...paths)} | sha256sum | cut -c 1-64`;
const DEPLOYMENT_DIGEST = digest(DEPLOYMENT_PATH, REVISION_PATH);
const DIGEST = digest(DEPLOYMENT_PATH, REVISION_PATH, ...Object.values(LIST_PATHS));

export const REPORT_RECORD_COMMANDS = `${read(DEPLOYMENT_PATH)} | report deployment
${read(REVISION_PATH)} | report revision
${read(LIST_PATHS.nats)} | report nats-users
${read(LIST_PATHS.httpUsers)} | report http-users
${read(LIST_PATHS.httpAccess)} | report http-access
${DEPLOYMENT_DIGEST} | report deployment-digest
${DIGEST} | report record-digest`;

export const parseRecord = (reported: Reports): MachineRecord => ({
  deployment: parseDeployment(reported('deployment'), reported('revision')),
  lists: {
    nats: reported('nats-users'),
    httpUsers: reported('http-users'),
    httpAccess: reported('http-access'),
  },
  deploymentDigest: reported('deployment-digest').trim(),
  digest: reported('record-digest').trim(),
});

/**
 * Throws if another copy of the directory has deployed one of the machines. `overwrite` accepts that,
 * unless this copy has a user whom the other may have removed. Returns the warnings for that case.
 */
export function requireCurrentCopy(
  clusterDir: ClusterDirectory,
  machines: readonly RecordedMachine[],
  overwrite = false,
): readonly string[] {
  const history = readHistory(clusterDir);
  const ahead = machines.filter(({ record }) => !follows(history, record.deployment));
  if (ahead.length === 0) return [];
  const lists = ahead.map(({ record }) => record.lists);
  const { users, warnings } = findReadmissions(clusterDir, lists);
  if (overwrite && users.length === 0) return warnings;
  const labels = ahead.map(({ machine }) => labelOf(machine)).join(', ');
  throw rejected(
    `No machine was changed, because a newer copy of the cluster directory has deployed ${labels}.`,
    [
      'Make your change in the newer copy instead. If that copy is lost, or is refused too, continue here as follows.',
      ...users.map(
        (name) =>
          `Run "cairn user remove ${name}", because that user may have been revoked. If not, add the user again at the end.`,
      ),
      ...warnings,
      'Repeat the other changes of the newer copy here, and run "cairn deploy --overwrite".',
    ],
  );
}

const OVERTAKEN =
  'Another copy of the cluster directory is changing this machine. Let its command finish, and then repeat this command.';

/** Returns the command that ends a script if the machine's deployment has another digest. */
const fenceOf = (deploymentDigest: string): string =>
  `[ "$(${DEPLOYMENT_DIGEST})" = ${quote(deploymentDigest)} ] || fail ${quote(OVERTAKEN)}\n`;

/** Returns the command that ends a script if a deployment has reached the machine since `record`. */
export const fenceAt = (record: MachineRecord): string => fenceOf(record.deploymentDigest);

/** The user lists are compared too, because they decided whether `--overwrite` is safe. */
const claimScript = (record: MachineRecord, deployment: Deployment): string =>
  `if [ "$(${DIGEST})" = ${quote(record.digest)} ]; then
${writeCommands(DEPLOYMENT_PATH, formatDeployment(deployment))}${writeCommands(REVISION_PATH, `${deployment.revision}\n`)}
fi
${REPORT_RECORD_COMMANDS}
`;

/**
 * Begins a deployment, and claims the machines for it. Throws if another copy was faster. Returns the
 * fence that must precede each later write. `onFailure` receives a machine that cannot be claimed.
 */
export async function claimMachines(
  machines: readonly RecordedMachine[],
  { clusterDir, observer }: ClaimContext,
  onFailure: (machine: Host, error: unknown) => void,
): Promise<string> {
  const seen = machines.map(({ record }) => record.deployment);
  const deployment = beginDeployment(clusterDir, seen);
  const history = readHistory(clusterDir);
  /** Returns false if another copy has changed the machine since `record`. */
  const claim = async (machine: Host, record: MachineRecord): Promise<boolean> => {
    const now = parseRecord(await runScript(machine, claimScript(record, deployment), observer));
    if (now.deployment.id === deployment.id) return true;
    // A script of this directory's own killed command can arrive after the inspection.
    const isOwn = now.digest !== record.digest && follows(history, now.deployment);
    return isOwn && (await claim(machine, now));
  };
  const named = machines.map((each) => ({ ...each, name: each.machine.name }));
  for (const { machine, record } of sortedByName(named)) {
    const isOvertaken = await claim(machine, record).then(
      (isClaimed) => !isClaimed,
      (error: unknown) => {
        observer.signal.throwIfAborted();
        onFailure(machine, error);
        return false;
      },
    );
    if (isOvertaken) throw rejected(`${labelOf(machine)}: ${OVERTAKEN}`);
  }
  return fenceOf(digestOf(`${formatDeployment(deployment)}${deployment.revision}\n`));
}

/** Omits the machines that are faulty or empty, and those that now belong to another cluster. */
async function readRecords(
  machines: readonly Host[],
  { clusterDir, observer }: ClaimContext,
): Promise<RecordedMachine[]> {
  const fingerprintsIn = (text: string) => certificatesIn(text).map((it) => it.fingerprint256);
  const { authority } = clusterDir;
  const authorities = fingerprintsIn(existsSync(authority) ? readTextOrFail(authority) : '');
  const readOne = async (machine: Host): Promise<RecordedMachine[]> => {
    const script = `${REPORT_RECORD_COMMANDS}
${read(AUTHORITY_PATH)} | report authorities
${digest(quote(loginPathOf(machine.name)))} | report login
`;
    const reported = await runScript(machine, script, observer).catch((error: unknown) => {
      observer.signal.throwIfAborted();
      const { code, message } = describeFailure(error);
      if (code !== 'UNREACHABLE') observer.onWarning(message);
      return null;
    });
    if (reported === null) return [];
    const login = clusterDir.loginSeed(machine.name);
    const isOwned =
      (existsSync(login) && digestOf(readFileOrFail(login)) === reported('login').trim()) ||
      fingerprintsIn(reported('authorities')).some((each) => authorities.includes(each));
    return isOwned ? [{ machine, record: parseRecord(reported) }] : [];
  };
  return (await Promise.all(machines.map(readOne))).flat();
}

/**
 * Refuses an outdated copy, for a command that only stops or starts a service on `machine`. Such a
 * command may restore a quorum, so it must not wait for any other machine.
 */
export async function checkCopy(machine: Host, context: ClaimContext): Promise<void> {
  requireCurrentCopy(context.clusterDir, await readRecords([machine], context));
}

/** Refuses an outdated copy and claims the machines, for a command that deploys no files. */
export async function claimCluster(context: ClaimContext): Promise<void> {
  const { clusterDir } = context;
  const inUse = (readMachines(clusterDir) ?? []).filter(
    ({ name, runsNats }) => runsNats || existsSync(clusterDir.ordererFile(name)),
  );
  const machines = await readRecords(inUse, context);
  requireCurrentCopy(clusterDir, machines);
  await claimMachines(machines, context, (_, error) =>
    context.observer.onWarning(describeFailure(error).message),
  );
}
