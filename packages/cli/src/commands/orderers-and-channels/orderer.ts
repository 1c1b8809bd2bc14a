/**
 * `cairn orderer`: runs an orderer in this process, which is how systemd, containers and `cairn up`
 * start one. SIGHUP reopens the log file. The command can also add an orderer to a cluster,
 * replace or remove one, or rotate its key.
 */

import {
  findMachine,
  hasMachines,
  organizationOf,
  prefixInEffect,
  requireAccess,
  requireClusterFile,
  requireOrderer,
  rotateAll,
  setupOfFile,
  unfinishedRotations,
  type Work,
  withProcessLock,
} from '@cairn/cluster';
import { loadOrdererConfig } from '@cairn/daemon/config';
import { exitCodes } from '@cairn/platform';
import { describeFailure, unlessInterrupted, untilInterrupted, usageError } from '@cairn/toolkit';
import { z } from 'zod';
import {
  type CommandSession,
  defineCommand,
  observerOf,
  type Result,
  type Session,
} from '../../framework/command.ts';
import { confirm } from '../../framework/confirm.ts';
import { withAdministration } from '../../framework/connection.ts';
import { describeUsersUpdate, isLocal } from '../../framework/deployment.ts';
import { deployContextOf, ownConnectionInput } from '../../framework/machines.ts';
import {
  argument,
  clusterPrefixOption,
  connectionOptionNames,
  connectionOptions,
  fullCheckOption,
  names,
  option,
  optionalText,
  overwriteOption,
  setting,
  text,
  toggle,
} from '../../framework/options.ts';
import { quotedCommand, typedCommand } from '../../framework/typed-commands.ts';
import { tick } from '../../terminal/present.ts';
import type { Terminal } from '../../terminal/terminal.ts';
import { changeOptions } from './channel/change.ts';
import { addOnMachine, replaceOnMachines } from './orderer-machines.ts';

/**
 * Exits without running any more code, because that code could acknowledge data that is not on
 * disk.
 */
function exitImmediately(terminal: Terminal, error: unknown): never {
  const { code, message, exitCode } = describeFailure(error);
  terminal.note(`cairn: ${message}`);
  // Use SIGKILL, because any other exit would wait for the thread that is stuck in the write.
  if (code === 'WRITE_STALLED') process.kill(process.pid, 'SIGKILL');
  process.exit(exitCode);
}

/**
 * Most of these actions are separate commands. They are listed here because a misspelled action is
 * parsed as an argument of `cairn orderer`.
 */
const ACTIONS =
  'start, stop, restart, kill, drain, undrain, backup, restore, accept-log-loss, downgrade, add, replace, remove or rotate-key';

const schema = z.object({
  action: argument(
    z.enum(['add', 'replace', 'remove', 'rotate-key'], `must be ${ACTIONS}`).optional(),
    'Action on the cluster in --dir: add, replace, remove or rotate-key (replace a signing key)',
  ),
  name: argument(z.string().optional(), 'Name of the orderer to act on', {
    words: 'orderers',
    descriptionByAction: { replace: 'Name of the lost orderer, or several separated by commas' },
  }),
  config: setting(optionalText, 'Configuration file (YAML) of the orderer to run', {
    valueName: 'FILE',
    descriptionByAction: {
      'rotate-key': 'Configuration file (YAML) of a stopped orderer on this machine',
    },
  }),
  fullCheck: fullCheckOption,
  all: toggle(
    'Rotate all keys, starting with the named orderer. Without a name, do two rounds, because any key could be the stolen one',
    { descriptionByAction: { add: 'With --machine: join every channel' } },
  ),
  machine: text('Machine to set up over SSH, as HOST or USER@HOST', {
    valueName: 'HOST',
    descriptionByAction: {
      replace:
        "New machine, as HOST or USER@HOST; default: the lost machine's host name. For a retired orderer, any machine that is to take over its NATS server",
    },
  }),
  channels: option(names.optional(), 'With --machine: comma-separated channels to join', {
    alias: 'c',
    excludes: 'all',
    words: 'channels',
  }),
  learner: toggle('With --machine: join as a learner, which does not vote'),
  backup: text('Backup of another member with which to seed the new machine', { valueName: 'DIR' }),
  overwrite: overwriteOption,
  yes: toggle('Skip the confirmation prompt about withdrawn channels'),
  ...connectionOptions,
  prefix: clusterPrefixOption,
  signWith: changeOptions.signWith,
});

type Input = z.output<typeof schema>;

function ordererNameIn({ name }: Input): string {
  if (name !== undefined) return name;
  throw usageError('The name of the orderer is missing.');
}

async function add(input: Input, session: CommandSession): Promise<Result> {
  const { clusterDir, terminal } = session;
  const name = ordererNameIn(input);
  if (input.machine !== undefined) return await addOnMachine(name, input, session);
  const { addOrderer } = await import('@cairn/cluster/orderers');
  const added = await withProcessLock(clusterDir, () => {
    session.effects?.begin();
    return addOrderer(clusterDir, { ...input, name });
  });
  const { configuration, isRunning } = added;
  const [channel = 'CHANNEL'] = requireClusterFile(clusterDir).channels;
  const start = isLocal(input, terminal)
    ? `Start it with ${quotedCommand(terminal, 'cairn up')}.`
    : hasMachines(clusterDir)
      ? `Give it a machine with ${quotedCommand(terminal, `cairn orderer add ${name} --machine HOST`)}.`
      : 'Install and start it on its machine: see docs/operations/maintain.md.';
  const lines = [
    `${tick} ${name} ${isRunning ? 'is running' : 'is ready to start'}.`,
    `  configuration  ${configuration}`,
    ...(isRunning ? [] : [`  ${describeUsersUpdate(clusterDir, terminal)}`, `  ${start}`]),
    `  next           ${typedCommand(terminal, `cairn member add ${name} -c ${channel}`)}`,
  ];
  return { json: added, text: lines };
}

const replace = (input: Input, session: CommandSession): Promise<Result> =>
  replaceOnMachines(ordererNameIn(input), input, session);

async function withClusterLock<T>(
  input: Input,
  session: CommandSession,
  work: Work<T>,
): Promise<T> {
  const { clusterDir } = session;
  if (input.name !== undefined) requireOrderer(clusterDir, input.name);
  const prefix = input.prefix ?? prefixInEffect(clusterDir, requireClusterFile(clusterDir));
  const options = hasMachines(clusterDir)
    ? ownConnectionInput(input, session)
    : { ...input, prefix };
  return await withProcessLock(clusterDir, () => withAdministration(options, session, work));
}

async function remove(input: Input, session: CommandSession): Promise<Result> {
  const name = ordererNameIn(input);
  const { removeOrderer } = await import('@cairn/cluster/orderers');
  const machine = findMachine(session.clusterDir, name);
  const remote =
    machine &&
    (await import('@cairn/cluster/machines')).retireOn(machine, deployContextOf(input, session));
  const ask = (loss: string) => confirm(session, { loss, word: name, yes: input.yes });
  const removed = await withClusterLock(input, session, (connection) => {
    session.effects?.begin();
    return removeOrderer(name, connection, observerOf(session), ask, remote);
  });
  const lines = [`${tick} ${name} is no longer in the cluster.`, `  data  ${removed.kept}`];
  if (!isLocal(input, session.terminal))
    lines.push(`  ${describeUsersUpdate(session.clusterDir, session.terminal)}`);
  if (machine?.runsNats && organizationOf(session.clusterDir) === null) {
    const move = quotedCommand(session.terminal, `cairn orderer replace ${name} --machine HOST`);
    lines.push(
      `  ${machine.host} still runs a NATS server. Move it to another machine with ${move}.`,
    );
  }
  return { json: removed, text: lines };
}

const BACKUP_ADVICE =
  'Earlier backups list the old key, and a recovery needs the seed of a listed key. If you keep a seed offline, store the new seed, then create and verify a new backup. Only then destroy your copies of the old seed.';

async function rotate(input: Input, session: CommandSession): Promise<Result> {
  const { name, json, config, all } = input;
  const { terminal } = session;
  if (name === undefined && !all && config !== undefined) {
    const { replaceKeyHere } = await import('@cairn/cluster/rotation');
    // The orderer's systemd unit can override the data directory and keys in its file.
    const { environment } = setupOfFile(config, terminal.environment);
    session.effects?.begin();
    const key = await replaceKeyHere(loadOrdererConfig(config, environment));
    terminal.note(`Add the orderer to its channels again. ${BACKUP_ADVICE}`);
    return { json: { key }, text: `The signing key is ${key}.` };
  }
  if (!all) ordererNameIn(input);
  const rotation = await import('@cairn/cluster/rotation');
  rotation.rejectRotationInOrganization(session.clusterDir, name);
  const { claimCluster, remoteKeyOf } = await import('@cairn/cluster/machines');
  return await withClusterLock(input, session, async (connection) => {
    if (hasMachines(session.clusterDir)) await claimCluster(deployContextOf(input, session));
    const contextOf = (orderer: string) => {
      const machine = findMachine(session.clusterDir, orderer);
      const remote = machine && remoteKeyOf(machine, deployContextOf(input, session));
      return { ...connection, input, observer: observerOf(session), name: orderer, remote };
    };
    let hasRotated = false;
    const one = async (orderer: string): Promise<boolean> => {
      const rotated = await rotation.rotateKey(contextOf(orderer));
      const { key, channels } = rotated;
      const where = channels.join(', ') || 'no channel';
      const remoteSteps = `  Stop it on its machine, run ${quotedCommand(terminal, 'cairn orderer rotate-key --config FILE')} there, and start it.
  Then repeat this command to add the orderer back to its channels.
  In a container, the keys are read-only, so follow "Rotate a signing key" in docs/operations/containers.md.`;
      const outcome =
        key === null
          ? `${tick} ${orderer} has left ${where}.\n${remoteSteps}`
          : `${tick} ${orderer} signs with ${key}.\n  member of  ${where}`;
      terminal.print(json ? JSON.stringify(rotated) : outcome);
      hasRotated ||= key !== null;
      return key !== null;
    };
    if (all) {
      await rotateAll(connection.clusterDir, name ?? null, {
        check: (orderer) => rotation.checkRotation(contextOf(orderer)),
        rotate: (orderer, left) => {
          terminal.note(`${left} ${left === 1 ? 'key is' : 'keys are'} left to replace.`);
          return one(orderer);
        },
        note: terminal.note,
      });
    } else await one(ordererNameIn(input));
    if (hasRotated) terminal.note(BACKUP_ADVICE);
    return {};
  });
}

function noteUnfinished({ clusterDir, terminal }: CommandSession): void {
  for (const { names, command } of unfinishedRotations(clusterDir)) {
    terminal.note(
      `The key rotation is incomplete. Run "${command}" to continue with ${names.join(', ')}.`,
    );
  }
}

async function runInForeground(
  { config: path, fullCheck }: Input,
  { terminal, signal }: Session,
): Promise<number> {
  if (path === undefined) throw usageError('--config is missing. See "cairn orderer --help".');
  let reopenLog = (): void => {};
  process.on('SIGHUP', () => reopenLog());
  // Imported lazily, so that other commands do not pay for loading the orderer.
  const { runOrderer } = await import('@cairn/daemon');
  const config = {
    ...loadOrdererConfig(path, terminal.environment),
    ...(fullCheck && { fullCheck }),
  };
  requireAccess(config.directory);
  const fatal = (error: Error): void => exitImmediately(terminal, error);
  const running = await runOrderer(config, { fatal, signal }).catch((error: unknown) => {
    // A stop request during the data file check is a normal shutdown.
    if (signal.aborted && error === signal.reason) return null;
    throw error;
  });
  if (running === null) return exitCodes.done;
  reopenLog = running.reopenLog;
  await untilInterrupted(signal);
  await running.stop();
  return exitCodes.done;
}

export const ordererCommand = defineCommand({
  name: 'orderer',
  summary: 'Run, start, stop, drain, back up, add or remove an orderer',
  actions: {
    'add <name>': 'Add an orderer to the cluster',
    'replace <name>': 'Replace a lost machine, and return its orderer to its channels',
    'remove <name>': 'Remove an orderer that is in no channel, and destroy its signing key',
    'rotate-key [name]': 'Replace the signing key of an orderer',
  },
  examples: {
    'cairn orderer --config .cairn/orderers/orderer1.yaml':
      'run an orderer until SIGTERM or Ctrl-C',
    'CAIRN_LOG_LEVEL=debug cairn orderer --config orderer.yaml':
      'override any setting with an environment variable',
    'CAIRN_CONFIG=/etc/cairn/orderer.yaml cairn orderer':
      'set the configuration file with a variable',
    'cairn orderer add orderer6': 'create its keys and configuration, and start it',
    'cairn member add orderer6 -c mychannel': 'add the new orderer to a channel',
    'cairn orderer add orderer4 --machine ledger4 --all':
      'set up a new machine, and wait until its orderer votes in every channel',
    'cairn orderer replace orderer3':
      'set up an empty machine that has the host name of the lost one',
    'cairn orderer replace orderer3 --machine ledger7': 'use a machine with another host name',
    'cairn orderer rotate-key orderer1': 'replace its signing key without interrupting ordering',
    'cairn orderer rotate-key orderer1 --all': 'replace its key after a theft, then all other keys',
    'cairn orderer rotate-key --config orderer.yaml':
      'replace the key on the machine of a stopped orderer, after "cairn member remove"',
    'cairn orderer remove orderer6':
      'destroy the signing key of an orderer that is in no channel; its data is kept',
  },
  handlesInterrupt: true,
  schema,
  modes: {
    'add --machine': [
      ...(['name', 'channels', 'all', 'learner', 'backup', 'overwrite', 'signWith'] as const),
      ...connectionOptionNames,
    ],
    add: ['name', 'prefix'],
    replace: ['name', 'machine', 'backup', 'overwrite', 'signWith', ...connectionOptionNames],
    remove: ['name', 'yes', ...connectionOptionNames],
    'rotate-key --all': ['name', 'signWith', ...connectionOptionNames],
    'rotate-key <name>': ['signWith', ...connectionOptionNames],
    'rotate-key --config': [],
    '--config': ['fullCheck'],
  },
  run: async (input, session) => {
    if (input.action === undefined) return await runInForeground(input, session);
    const act = { add, replace, remove, 'rotate-key': rotate }[input.action];
    try {
      return await unlessInterrupted(session.signal, act(input, session));
    } catch (error) {
      const isCutShort = session.signal.aborted || describeFailure(error).code === 'INCOMPLETE';
      if (isCutShort && act === rotate) noteUnfinished(session);
      throw error;
    }
  },
});
