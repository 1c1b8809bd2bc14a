/**
 * `cairn orderer`: runs one orderer in this process, as systemd, containers and `cairn up` do; or
 * adds one to a cluster, removes it, or replaces its key. SIGHUP opens the log file again.
 */

import {
  type Connection,
  requireAccess,
  requireClusterFile,
  requireOrderer,
  rotateAll,
  unfinishedRotations,
  withProcessLock,
} from '@cairn/cluster';
import { loadOrdererConfig } from '@cairn/orderer/settings';
import { describeFailure, unlessInterrupted, untilInterrupted, usageError } from '@cairn/toolkit';
import { exitCodes } from '@cairn/transport';
import { z } from 'zod';
import { changeOptions } from '../channel-changes/change-command.ts';
import {
  type CommandSession,
  defineCommand,
  observerOf,
  type Result,
  type Session,
} from '../command.ts';
import { withAdministration } from '../connection.ts';
import { ordererEnvironment } from '../doctor/systemd-unit.ts';
import {
  commonOptions,
  connectionOptions,
  option,
  optionalText,
  setting,
  toggle,
} from '../options.ts';
import { tick } from '../present.ts';
import type { Terminal } from '../terminal.ts';
import { typedCommand, withTypedCommands } from '../typed-commands.ts';

/** Nothing may run after this: the orderer could acknowledge what is not on disk. */
function endAtOnce(terminal: Terminal, error: unknown): never {
  const { code, message, exitCode } = describeFailure(error);
  terminal.note(`cairn: ${message}`);
  // SIGKILL, because any other exit waits for the thread that hangs in the write.
  if (code === 'WRITE_STALLED') process.kill(process.pid, 'SIGKILL');
  process.exit(exitCode);
}

/** Most are commands of their own, but a misspelt one arrives here. */
const ACTIONS =
  'start, stop, restart, kill, drain, undrain, backup, restore, add, remove or rotate-key';

const schema = z.object({
  action: option(
    z.enum(['add', 'remove', 'rotate-key'], `must be ${ACTIONS}`).optional(),
    'For the cluster in --dir: add or remove an orderer, or rotate-key: give it a new signing key',
    { positional: true },
  ),
  name: option(z.string().optional(), 'For these actions: its name', {
    words: 'orderers',
    positional: true,
  }),
  config: setting(optionalText, "To run it: the orderer's YAML file"),
  all: toggle(
    'For rotate-key: all orderers, the named one first; without a name twice, because any key may be the stolen one',
  ),
  ...commonOptions,
  prefix: connectionOptions.prefix,
  timeoutMs: connectionOptions.timeoutMs,
  signWith: changeOptions.signWith,
});

type Input = z.output<typeof schema>;

function nameIn({ name }: Input): string {
  if (name !== undefined) return name;
  throw usageError('The name of the orderer is missing.');
}

async function add(input: Input, { clusterDir, terminal }: CommandSession): Promise<Result> {
  const name = nameIn(input);
  const { addOrderer } = await import('@cairn/cluster/orderers');
  const added = await withProcessLock(clusterDir, () => addOrderer(clusterDir, { ...input, name }));
  const { configuration, usersFile, isRunning } = added;
  const start = `  "cairn up" starts it; NATS servers elsewhere have to be given ${usersFile}.`;
  const lines = [
    `${tick} ${name} ${isRunning ? 'runs' : 'is ready to be started'}.`,
    `  configuration  ${configuration}`,
    ...(isRunning ? [] : [start]),
    `  next           ${typedCommand(terminal, `cairn member add ${name} -c mychannel`)}`,
  ];
  return { json: added, text: withTypedCommands(terminal, lines.join('\n')) };
}

async function asOnlyChange<T>(
  input: Input,
  session: CommandSession,
  work: (connection: Connection) => Promise<T>,
): Promise<T> {
  const { clusterDir } = session;
  if (input.name === undefined) requireClusterFile(clusterDir);
  else requireOrderer(clusterDir, input.name);
  return await withProcessLock(clusterDir, () => withAdministration(input, session, work));
}

async function remove(input: Input, session: CommandSession): Promise<Result> {
  const name = nameIn(input);
  const { removeOrderer } = await import('@cairn/cluster/orderers');
  const removed = await asOnlyChange(input, session, (connection) =>
    removeOrderer(name, connection, observerOf(session)),
  );
  const text = [`${tick} ${name} is no longer in the cluster.`, `  data  ${removed.kept}`];
  return { json: removed, text };
}

const onItsMachine = `  Stop it on its machine, run "cairn orderer rotate-key --config FILE" there, and start it.
  Then repeat this command: the orderer joins them again.`;

async function rotate(input: Input, session: CommandSession): Promise<Result> {
  const { name, json, config, all } = input;
  const { terminal } = session;
  if (name === undefined && config !== undefined) {
    const { replaceKeyHere } = await import('@cairn/cluster/rotation');
    // The unit of the orderer may name another data directory and other keys than its file.
    const environment = ordererEnvironment(config, terminal.environment);
    const key = await replaceKeyHere(loadOrdererConfig(config, environment));
    return { json: { key }, text: `The signing key is ${key}.` };
  }
  if (!all) nameIn(input);
  const { checkRotation, rotateKey } = await import('@cairn/cluster/rotation');
  return await asOnlyChange(input, session, async (connection) => {
    const common = { connection, input, observer: observerOf(session) };
    const one = async (orderer: string): Promise<boolean> => {
      const rotated = await rotateKey({ ...common, name: orderer });
      const { key, channels } = rotated;
      const where = channels.join(', ') || 'no channel';
      const text =
        key === null
          ? `${tick} ${orderer} has left ${where}.\n${onItsMachine}`
          : `${tick} ${orderer} signs with ${key}.\n  member of  ${where}`;
      terminal.print(json ? JSON.stringify(rotated) : withTypedCommands(terminal, text));
      return key !== null;
    };
    if (all) {
      await rotateAll(connection.clusterDir, name ?? null, {
        ask: (orderer) => checkRotation({ ...common, name: orderer }),
        rotate: (orderer, left) => {
          terminal.note(`${left} ${left === 1 ? 'key is' : 'keys are'} left to replace.`);
          return one(orderer);
        },
        note: terminal.note,
      });
    } else await one(nameIn(input));
    return {};
  });
}

function noteUnfinished({ clusterDir, terminal }: CommandSession): void {
  for (const { names, command } of unfinishedRotations(clusterDir)) {
    terminal.note(`The rotation is not finished: "${command}" goes on with ${names.join(', ')}.`);
  }
}

async function runHere({ config: path }: Input, { terminal, signal }: Session): Promise<number> {
  if (path === undefined) throw usageError('--config is missing. See "cairn orderer --help".');
  let reopenLog = (): void => {};
  process.on('SIGHUP', () => reopenLog());
  // Loaded only here: no other command should wait for all that an orderer needs.
  const { runOrderer } = await import('@cairn/orderer');
  const config = loadOrdererConfig(path, terminal.environment);
  requireAccess(config.directory);
  const fatal = (error: Error): void => endAtOnce(terminal, error);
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
  summary: 'Run, start, stop, drain, back up, add or remove one orderer',
  examples: [
    ['cairn orderer --config .cairn/orderers/orderer1.yaml', 'until SIGTERM or Ctrl-C'],
    [
      'CAIRN_LOG_LEVEL=debug cairn orderer --config orderer.yaml',
      'every setting can be a variable',
    ],
    ['CAIRN_CONFIG=/etc/cairn/orderer.yaml cairn orderer', 'the file, too'],
    ['cairn orderer add orderer6', 'makes its keys and configuration, and starts it'],
    ['cairn member add orderer6 -c mychannel', 'then makes it a member of a channel'],
    ['cairn orderer rotate-key orderer1', 'a new signing key, while its channels order'],
    ['cairn orderer rotate-key orderer1 --all', 'after a theft of its key: then all others'],
    [
      'cairn orderer rotate-key --config orderer.yaml',
      'the same on its machine, after "cairn member remove" and while it is stopped',
    ],
    [
      'cairn orderer remove orderer6',
      'when it is no longer a member; destroys its signing key and keeps its data',
    ],
  ],
  handlesInterrupt: true,
  schema,
  run: async (input, session) => {
    if (input.action === undefined) return await runHere(input, session);
    const act = { add, remove, 'rotate-key': rotate }[input.action];
    try {
      return await unlessInterrupted(session.signal, act(input, session));
    } catch (error) {
      if (session.signal.aborted && act === rotate) noteUnfinished(session);
      throw error;
    }
  },
});
