/** Runs a step: makes its change, commits its mistake, and then removes the mistake again. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Ended } from '../support/machines.ts';
import {
  applyChange,
  type Change,
  deployCommand,
  followAdvice,
  prepareChange,
  requireApplied,
} from './changes.ts';
import { readCopiesOf, requireDeployed } from './oracle.ts';
import { type Damage, HOSTS, type Mistake, ordererOf, STRANGER, type Step } from './plan.ts';
import { COPY, DIRECTORY, issueCertificate, requireNone, type Site } from './site.ts';

type Scenario = (site: Site, change: Change, step: Step) => Promise<void>;

export async function runStep(site: Site, step: Step): Promise<void> {
  const change = await prepareChange(site, step.action, step.id, step.host);
  await scenarios[step.mistake](site, change, step);
}

async function requireFailure(site: Site, command: string): Promise<Ended> {
  const ended = await site.run(command);
  if (ended.exitCode === 0) throw new Error('The command must not succeed despite the mistake.');
  return ended;
}

const copyDirectory = (site: Site) => site.administer(`rm -rf ${COPY}; cp -a ${DIRECTORY} ${COPY}`);

const prepareRival = (site: Site, { rivalAction, id, host }: Step, action = rivalAction) =>
  prepareChange(site, action, `${id}-rival`, host);

/** The advice is to use the newer copy, so the second administrator repeats the change there. */
async function deployOutdatedCopy(site: Site, rival: Change): Promise<void> {
  const failure = await requireFailure(site, deployCommand(COPY, rival));
  await requireDeployed(site, DIRECTORY);
  await rival.edit?.(DIRECTORY);
  await followAdvice(site, failure, [rival]);
}

const outdatedCopy: Scenario = async (site, change, step) => {
  const rival = await prepareRival(site, step);
  await copyDirectory(site);
  await applyChange(site, change);
  await rival.edit?.(COPY);
  await deployOutdatedCopy(site, rival);
};

/** The copy has attempted as many deployments as the directory, although none has changed a machine. */
const retriedUpgrade: Scenario = async (site, change, step) => {
  const rival = await prepareRival(site, step, 'upgrade the package');
  const moveNpmCache = (from: string, to: string) =>
    Promise.all(
      HOSTS.map((host) =>
        site.deployment.run(host, `cd $(npm config get cache); rm -rf ${to}; mv ${from} ${to}`),
      ),
    );
  await copyDirectory(site);
  await moveNpmCache('_cacache', '_cacache.away');
  await requireFailure(site, deployCommand(COPY, rival));
  await moveNpmCache('_cacache.away', '_cacache');
  await applyChange(site, change);
  await deployOutdatedCopy(site, rival);
};

/** The longest head start of either administrator. Half of the races start at the same time. */
const HEAD_START_MS = 1_000;

const simultaneousCopies: Scenario = async (site, change, step) => {
  const rival = await prepareRival(site, step);
  await copyDirectory(site);
  await change.edit?.(DIRECTORY);
  await rival.edit?.(COPY);
  const deployAfter = async (share: number, directory: string, deployed: Change) => {
    await sleep(Math.max(0, share) * HEAD_START_MS);
    return await site.run(deployCommand(directory, deployed));
  };
  const [own, other] = await Promise.all([
    deployAfter(1 - 4 * step.timing, DIRECTORY, change),
    deployAfter(4 * step.timing - 3, COPY, rival),
  ]);
  if (own.exitCode === 0 && other.exitCode === 0)
    throw new Error('Two copies with different changes must not both succeed.');
  if (own.exitCode !== 0 && other.exitCode !== 0) {
    // Each copy may have reached some machines. This one then gets both changes, and prevails.
    await rival.edit?.(DIRECTORY);
    return await followAdvice(site, own, [change, rival], '--overwrite');
  }
  const [winner, loser, failure] =
    own.exitCode === 0 ? [change, rival, other] : [rival, change, own];
  if (winner === rival) await site.administer(`rm -r ${DIRECTORY}; mv ${COPY} ${DIRECTORY}`);
  await requireApplied(site, DIRECTORY, winner);
  await loser.edit?.(DIRECTORY);
  await followAdvice(site, failure, [loser]);
};

/** Edits a file of the directory, deploys, and restores the file. `script` finds its path in $file. */
async function deployWithEdit(site: Site, change: Change, path: string, script: string) {
  await change.edit?.(DIRECTORY);
  await site.administer(`file=${DIRECTORY}/${path}; cp -p $file intact\n${script}`);
  const failure = await requireFailure(site, deployCommand(DIRECTORY, change));
  await site.administer(`cp -p intact ${DIRECTORY}/${path}`);
  return failure;
}

/**
 * A service may notice a damaged file only at its next start, so the file must not reach the machines.
 * Only running servers can reveal wrong routes, so those may reach the first one.
 */
const damage =
  (pattern: string, script: string, { machinesMax = 0, acceptedFlag = '' } = {}): Scenario =>
  async (site, change, { host }) => {
    const path = pattern.replace('NAME', ordererOf(host));
    const before = await readCopiesOf(site, path);
    const failure = await deployWithEdit(site, change, path, script);
    const after = await readCopiesOf(site, path);
    const reached = HOSTS.filter((_, at) => after[at] !== before[at]);
    if (reached.length > machinesMax)
      requireNone(`The damaged ${path} must reach at most ${machinesMax} machines.`, reached);
    await followAdvice(site, failure, [change], acceptedFlag);
  };

const TRUNCATE = 'truncate -s $(($(stat -c %s $file) / 2)) $file';
const MERGE_MARKER = "echo '<<<<<<< HEAD' >>$file";
const DELETE_KEY = "sed -i '/BEGIN PRIVATE KEY/,$d' $file";

const damagedPackage: Scenario = async (site, change, step) => {
  // With --package, the command does not read the directory's own package.
  const given = /--package (\S+)/.exec(change.flags ?? '')?.[1];
  await damage(given === undefined ? 'package.tgz' : `../${given}`, TRUNCATE)(site, change, step);
};

const damages: Record<Damage, Scenario> = {
  'a merge marker in users.conf': damage('nats/users.conf', MERGE_MARKER),
  'a truncated users.conf': damage('nats/users.conf', TRUNCATE),
  'a truncated http-users.json': damage('http-users.json', TRUNCATE),
  'https.pem without its key': damage('https.pem', DELETE_KEY),
  'https.pem with another key': damage(
    'https.pem',
    `${DELETE_KEY}; ${issueCertificate('other')}; cat other.key >>$file`,
  ),
  'a truncated ca.pem': damage('tls/ca.pem', TRUNCATE),
  'a truncated login of an orderer': damage('keys/NAME.nk', TRUNCATE),
  'a truncated package': damagedPackage,
  'a merge marker in the file of an orderer': damage('orderers/NAME.yaml', MERGE_MARKER),
  'a misspelled setting': damage('cairn.env', 'echo CAIRN_LOG_LEVLE=debug >>$file'),
  'a comment after a setting': damage('cairn.env', "echo 'CAIRN_SITE=north # Oslo' >>$file"),
};

const recordHost = (site: Site, change: Change, from: string, to: string) =>
  deployWithEdit(site, change, 'machines.json', `sed -i 's/"${from}"/"${to}"/' $file`);

const mistypedHost: Scenario = async (site, change, { host }) => {
  const failure = await recordHost(site, change, host, host.replace('ledger', 'ledgr'));
  // The advice is to try the mistyped name, which is how the operator has found the mistake.
  await followAdvice(site, failure, [change]);
};

const hostOfAnotherOrderer: Scenario = async (site, change, { host }) => {
  const other = HOSTS[(HOSTS.indexOf(host) + 1) % HOSTS.length];
  await change.edit?.(DIRECTORY);
  await site.administer(`printf 'Host ${host}\\n  HostName ${other}\\n' >.ssh/config`);
  const failure = await requireFailure(site, deployCommand(DIRECTORY, change));
  await site.administer('rm .ssh/config');
  await followAdvice(site, failure, [change]);
};

const hostOfEmptyMachine: Scenario = async (site, change, { host }) => {
  await followAdvice(site, await recordHost(site, change, host, STRANGER), [change]);
  // A NATS server that was left there would keep admitting users after their revocation.
  const { exitCode } = await site.deployment.machines.run(STRANGER, 'pgrep -x nats-server');
  if (exitCode === 0) throw new Error(`${STRANGER} must not be left with a NATS server.`);
  await site.deployment.machines.replace(STRANGER);
};

const replacedRunningOrderer: Scenario = async (site, change, { host }) => {
  await change.edit?.(DIRECTORY);
  const replace = `cairn orderer replace ${ordererOf(host)} --machine ${STRANGER} --dir ${DIRECTORY}`;
  await followAdvice(site, await requireFailure(site, replace), [change]);
};

const machineOff: Scenario = async (site, change, { host }) => {
  await site.powerOff(host);
  await change.edit?.(DIRECTORY);
  const failure = await requireFailure(site, deployCommand(DIRECTORY, change));
  await site.deployment.machines.start(host);
  await followAdvice(site, failure, [change]);
};

/** Signals the command after a line of its progress, so that the moment does not depend on the load. */
const interrupt =
  (signal: 'INT' | 'KILL', target: 'process' | 'group'): Scenario =>
  async (site, change, { action, timing }) => {
    await change.edit?.(DIRECTORY);
    const command = deployCommand(DIRECTORY, change);
    // The first lines only report the inspection of each machine.
    const position = HOSTS.length + timing * (/all orderers|package|NATS/.test(action) ? 8 : 3);
    const [line, delayS] = [Math.floor(position), (0.4 * (position % 1)).toFixed(2)];
    const ended = await site.run(
      `${command} # SIG${signal} to the ${target}, ${delayS} s after line ${line}`,
      `: >log; setsid env --default-signal ${command} >log 2>&1 & pid=$!
      while kill -0 $pid 2>/dev/null && [ $(wc -l <log) -lt ${line} ]; do sleep 0.02; done
      sleep ${delayS}; kill -s ${signal} -- ${target === 'group' ? '-' : ''}$pid
      wait $pid; code=$?; cat log; exit $code`,
    );
    if (ended.exitCode === 0) await requireApplied(site, DIRECTORY, change);
    else await followAdvice(site, ended, [change]);
  };

const scenarios: Record<Mistake, Scenario> = {
  'no mistake': applyChange,
  'an outdated copy': outdatedCopy,
  'an outdated copy that retries an upgrade': retriedUpgrade,
  'two simultaneous copies': simultaneousCopies,
  ...damages,
  'a wrong port in the routes': damage('cairn.env', 'sed -i s/:6222/:6223/g $file', {
    machinesMax: 1,
    acceptedFlag: '--allow-downtime',
  }),
  'a mistyped host': mistypedHost,
  'a host that leads to another orderer': hostOfAnotherOrderer,
  'the host of an empty machine': hostOfEmptyMachine,
  'a replacement of a running orderer': replacedRunningOrderer,
  'a machine that is off': machineOff,
  'Ctrl-C': interrupt('INT', 'group'),
  'a killed command': interrupt('KILL', 'group'),
  'a killed command whose ssh survives': interrupt('KILL', 'process'),
};
