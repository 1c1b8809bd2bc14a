/**
 * `cairn tour`, run by `npm start`: starts a cluster and demonstrates it to a new user. The tour
 * orders real input, fetches and shows a block, verifies the whole chain on every orderer, and
 * suggests commands to try next.
 */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { type BlockName, type ChannelClient, isReceipt } from '@cairn/client';
import {
  bringUp,
  type ClusterFile,
  type Connection,
  clientName,
  requireClusterFile,
  runningCluster,
  stopCluster,
  withClusterUser,
} from '@cairn/cluster';
import { exitCodes } from '@cairn/platform';
import { formatCount, unlessInterrupted } from '@cairn/toolkit';
import { CairnError } from '@cairn/transport';
import { z } from 'zod';
import {
  type CommandSession,
  defineCommand,
  quoteForShell,
  type Session,
} from '../../framework/command.ts';
import { clusterOptions, natsDownloadOptions, toggle } from '../../framework/options.ts';
import { quotedCommand, typedCommand } from '../../framework/typed-commands.ts';
import { blockView } from '../../terminal/present.ts';
import { progressBar } from '../../terminal/progress.ts';
import { paint } from '../../terminal/terminal.ts';
import { tourInput } from '../../tour/input.ts';
import { verifyMembers } from '../../verify/channel.ts';
import { statusOf, statusView } from '../monitoring/status.ts';
import { addressLines, formatFact, problemNotes, runUntilInterrupted } from './up.ts';

const SHOWN_TRANSACTIONS_MAX = 5;

const indented = (text: string): string => text.replace(/^(?=.)/gm, '  ');

function heading({ terminal }: Session, text: string): void {
  terminal.print(`\n${paint('cyan', '▸')} ${paint('bold', text)}`);
}

/** Returns `mychannel` if it exists, and otherwise the first channel. */
const channelOf = ({ channels }: ClusterFile): string =>
  channels.includes('mychannel') ? 'mychannel' : (channels[0] ?? 'mychannel');

/** Errors from a channel whose settings forbid the tour's writes. The tour continues anyway. */
const WRITE_DENIED_CODES = ['NOT_SIGNED', 'NOT_A_WRITER', 'FROZEN'];

/** Orders the input and returns the newest block that contains a part of it. */
async function orderInput(session: Session, channel: ChannelClient): Promise<BlockName> {
  const { terminal } = session;
  const { description, submissions } = tourInput();
  const total = submissions.length;
  heading(session, `Ordering ${total} ${description} on ${channel.name}`);
  const bar = progressBar(terminal, 'ordering', total);
  const startMs = performance.now();
  const blocks = new Set<number>();
  let before = 0;
  let done = 0;
  try {
    for await (const { outcome } of channel.submitMany(submissions)) {
      if (isReceipt(outcome)) blocks.add(outcome.block);
      // An earlier version of the tour may have ordered a different payload with this id.
      else if (outcome.error.code !== 'ID_CONFLICT') throw new CairnError(outcome);
      if (!isReceipt(outcome) || outcome.duplicate) before++;
      bar.update(++done);
    }
  } catch (error) {
    if (!(error instanceof CairnError && WRITE_DENIED_CODES.includes(error.code))) throw error;
    bar.stop();
    terminal.print(`  ${paint('yellow', '!')} Nothing was ordered. ${error.message}`);
    return 'newest';
  } finally {
    bar.stop();
  }
  const seconds = ((performance.now() - startMs) / 1000).toFixed(1);
  const known = before === 0 ? '' : ` ${before} of them were already ordered and keep their place.`;
  terminal.print(
    `  ${formatCount(total, 'transaction')} in ${formatCount(blocks.size, 'block')}, on disk at a majority, in ${seconds} s.${known}`,
  );
  return blocks.size === 0 ? 'newest' : Math.max(...blocks);
}

function showNextSteps(
  { clusterDir, terminal }: CommandSession,
  channel: string,
  leader: string,
): void {
  const { directory } = clusterDir;
  const dir = directory === `${process.cwd()}/.cairn` ? '' : ` --dir ${quoteForShell(directory)}`;
  const reader = { environment: { ...terminal.environment } };
  const bin = join('node_modules', '.bin');
  const show = (command: string, meaning: string): void => {
    terminal.print(paint('green', `  ${typedCommand(reader, command)}`));
    terminal.print(paint('dim', `      ${meaning}`));
  };
  if (existsSync(join(bin, 'cairn'))) {
    show(`PATH="$PWD/${bin}:$PATH"`, 'run this once per terminal to use `cairn` directly');
    reader.environment = { PATH: join(process.cwd(), bin) };
  }
  show(
    `cairn submit -c ${channel} --id payment-17 'pay 5 to alice'${dir}`,
    'submit your own transaction',
  );
  show(
    `cairn prove payment-17 -c ${channel} --out payment-17.tlog-proof${dir}`,
    'prove to anyone, offline, that it is in the ledger',
  );
  show(`npm run watch${dir && ` --${dir}`}`, "open the channel's dashboard");
  show(`cairn orderer stop ${leader}${dir}`, 'stop the leader; another takes over');
  show(
    `cairn status --watch${dir}`,
    `watch it, then: ${quotedCommand(reader, `cairn orderer start ${leader}${dir}`)}`,
  );
}

/** Runs the whole tour on a running cluster. */
const runTour = (session: CommandSession): Promise<void> =>
  withClusterUser(session.clusterDir, clientName, (connection) => runTourOn(connection, session));

async function runTourOn(connection: Connection, session: CommandSession): Promise<void> {
  const { clusterDir, client } = connection;
  const cluster = requireClusterFile(clusterDir);
  const { terminal } = session;
  const channel = channelOf(cluster);
  const name = await orderInput(session, client.channel(channel));
  const block = await client.channel(channel).block(name);
  heading(session, `Fetching block ${block.number} by its number, and verifying it`);
  terminal.print(indented(blockView(block, SHOWN_TRANSACTIONS_MAX, terminal.columns)));
  heading(session, `Verifying ${channel} from block 0 on every orderer`);
  const genesis = clusterDir.genesis(channel);
  const { text = [], failure } = await verifyMembers({ ...session, ...connection }, channel, {
    genesis,
  });
  if (failure !== undefined) throw failure;
  terminal.print(indented([text].flat().join('\n')));
  heading(session, 'Cluster status');
  const status = await statusOf(connection);
  terminal.print(indented(statusView(status)));
  heading(session, 'Addresses and files');
  const addresses = [
    ...addressLines(clusterDir, cluster),
    formatFact('logs', clusterDir.logsDirectory),
  ];
  terminal.print(indented(addresses.join('\n')));
  heading(session, 'Try next, in another terminal');
  const leader = status.channels.find((each) => each.channel === channel)?.leader;
  showNextSteps(session, channel, leader ?? 'orderer1');
}

export const tourCommand = defineCommand({
  name: 'tour',
  summary: 'Start a cluster and demonstrate it (npm start)',
  hidden: true,
  handlesInterrupt: true,
  examples: {
    'npm start': 'run the tour, then keep running until Ctrl-C',
    'npm start -- --exit': 'run the tour, then stop',
    'npm start -- --nats-port 0 --http-port 0 --operations-port 0': 'use any free ports',
  },
  schema: z.object({
    ...clusterOptions,
    ...natsDownloadOptions,
    exit: toggle('Stop everything at the end'),
  }),
  run: async (input, session) => {
    const { clusterDir, terminal, signal } = session;
    const running = await runningCluster(clusterDir);
    if (running?.missing.length === 0) {
      heading(session, `The cluster in ${clusterDir.directory} is already up and will stay up`);
      await runTour(session);
      return exitCodes.done;
    }
    heading(session, `Starting NATS and orderers in ${clusterDir.directory}`);
    const progress = (step: string): void => terminal.print(`  ${step}`);
    const spec = { ...input, avoidsBusyDefaults: true };
    const up = await bringUp(clusterDir, spec, { foreground: true, signal, progress });
    for (const note of problemNotes(up)) terminal.note(note);
    /** Stops the cluster, unless some of its processes were running before this command started. */
    const stopAll = async (): Promise<void> => {
      if (up.releaseGuard === null) return;
      await stopCluster(clusterDir);
      await up.releaseGuard();
    };
    try {
      await unlessInterrupted(signal, runTour(session));
    } catch (error) {
      await stopAll();
      throw error;
    }
    if (input.exit) {
      heading(session, 'Stopping everything; the data is kept');
      await stopAll();
    } else if (up.releaseGuard !== null) {
      terminal.print(`\n${paint('bold', 'Up and running. Ctrl-C stops everything.')}`);
      await runUntilInterrupted(up, session);
    }
    return exitCodes.done;
  },
});
