/** Builds the long chain and the JetStream stream, or reuses those of an earlier run. */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type Block, blockFilePath, formatBlockLengths, TILE_WIDTH, toHex } from '@cairn/ledger';
import { connect } from 'nats';
import { until } from '../../support/until.ts';
import { say } from '../bench.ts';
import { buildOnce } from '../support/folder.ts';
import { startJetStream } from '../support/jetstream-cluster.ts';
import { writeLedger } from '../support/ledger/data-files.ts';
import { History, PAYLOAD_BYTES } from '../support/ledger/history.ts';
import { payloadOf, STREAM, SUBJECT } from '../support/load.ts';
import { format } from '../support/report.ts';
import { withCleanUp } from '../support/workspace.ts';
import { idOf, serialOf } from './ids.ts';

const PUBLISHERS = 1_000;
const PUBLISH_TIMEOUT_MS = 60_000;

/** Pruning always keeps at least this many blocks. */
export const UNPRUNED_BLOCKS = TILE_WIDTH;

export interface ChainPlan {
  /** The number of the last block. */
  readonly blocks: number;
  /** The transactions in each block. */
  readonly transactions: number;
  /** Whether all but the latest blocks are only in an archive. */
  readonly pruned: boolean;
}

export const archiveOf = (ledger: string): string => join(ledger, 'archive');

/** Returns the data directory of a channel with three voters. */
export async function ledgerOf(parent: string, plan: ChainPlan): Promise<string> {
  const { blocks, transactions, pruned } = plan;
  const variant = `${transactions > 1 ? `-of-${transactions}` : ''}${pruned ? '-pruned' : ''}`;
  const directory = join(parent, `reads-${blocks}-blocks${variant}`);
  await buildOnce(directory, (unfinished) => {
    say(`Building a ledger of ${format(blocks)} blocks.`);
    const height = blocks + 1;
    const history = new History({
      ...{ height, transactions, terms: 1, changes: 0, roles: ['voter', 'voter', 'voter'] },
      idOf: (block, index) => idOf(serialOf(block, index, transactions)),
    });
    const kept = TILE_WIDTH * Math.floor((height - UNPRUNED_BLOCKS) / TILE_WIDTH);
    const archive = join(archiveOf(unfinished), toHex(history.genesis.hash));
    return writeLedger(unfinished, history, (writer) =>
      pruned
        ? writer.appendPruned(kept, height, (tile, all) => writeBlockFile(archive, tile, all))
        : writer.append(height),
    );
  });
  return directory;
}

function writeBlockFile(archive: string, index: number, blocks: readonly Block[]): void {
  const file = join(archive, blockFilePath({ index, width: TILE_WIDTH }));
  const lengths = formatBlockLengths(blocks.map(({ bytes }) => bytes.length));
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, Buffer.concat([lengths, ...blocks.map(({ bytes }) => bytes)]));
}

/** Returns the directory that holds the data of three JetStream servers. */
export async function streamOf(parent: string, messages: number): Promise<string> {
  const directory = join(parent, `reads-${messages}-messages`);
  await buildOnce(directory, (folder) =>
    withCleanUp(folder, async (workspace) => {
      say(`Building a stream of ${format(messages)} messages.`);
      const { url, roles } = await startJetStream(workspace, { folder });
      await publish(url, messages);
      // After SIGKILL, the servers would have to recover their files at every start.
      const pids = Object.values(roles).flatMap((servers) => servers.map(({ pid }) => pid));
      for (const pid of pids) process.kill(pid, 'SIGINT');
      await until('JetStream has stopped', () => !pids.some(isRunning), PUBLISH_TIMEOUT_MS);
    }),
  );
  return directory;
}

const isRunning = (pid: number): boolean => existsSync(`/proc/${pid}`);

async function publish(url: string, messages: number): Promise<void> {
  const connection = await connect({ servers: url, noAsyncTraces: true });
  const stream = connection.jetstream({ timeout: PUBLISH_TIMEOUT_MS });
  const payload = payloadOf(PAYLOAD_BYTES);
  let sent = 0;
  const publishRepeatedly = async () => {
    while (sent++ < messages) await stream.publish(SUBJECT, payload);
  };
  await Promise.all(Array.from({ length: PUBLISHERS }, publishRepeatedly));
  const { streams } = await connection.jetstreamManager();
  const areReplicasCurrent = async () =>
    (await streams.info(STREAM)).cluster?.replicas?.every(({ current, lag }) => current && !lag);
  await until('the replicas are current', areReplicasCurrent, PUBLISH_TIMEOUT_MS);
  await connection.close();
}
