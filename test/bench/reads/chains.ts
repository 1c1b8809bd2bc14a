/** Builds the long chain and the JetStream stream, or reuses those of an earlier run. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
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
import { idOf } from './ids.ts';

const PUBLISHERS = 1_000;
const PUBLISH_TIMEOUT_MS = 60_000;

/** Returns the data directory of a channel with three voters, whose last block is `blocks`. */
export async function ledgerOf(parent: string, blocks: number): Promise<string> {
  const directory = join(parent, `reads-${blocks}-blocks`);
  await buildOnce(directory, (unfinished) => {
    say(`Building a ledger of ${format(blocks)} blocks.`);
    const roles = ['voter', 'voter', 'voter'] as const;
    const history = new History({ height: blocks + 1, terms: 1, changes: 0, roles, idOf });
    return writeLedger(unfinished, history, (writer) => writer.append(history.height));
  });
  return directory;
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
