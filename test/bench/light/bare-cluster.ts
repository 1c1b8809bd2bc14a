/**
 * A baseline with only the messages and syncs of a transaction: three Node.js processes and a NATS
 * server. Any extra time that Cairn takes is due to signatures, hashes, Raft and the database.
 */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { natsServerEnvironment } from '@cairn/cli';
import { connect } from 'nats';
import { type GuardedProcess, startGuarded } from '../../support/guarded-process.ts';
import { startNatsServer } from '../../support/nats-server.ts';
import { until } from '../../support/until.ts';
import type { Cluster } from '../peers/cairn-cluster.ts';
import { SUBMISSION } from './bare-subjects.ts';

const NAMES = ['leader', 'follower1', 'follower2'];
const START_TIMEOUT_MS = 10_000;
const program = fileURLToPath(new URL('bare-member.js', import.meta.url));

export async function startBare(folder: string): Promise<Cluster> {
  mkdirSync(folder, { recursive: true });
  const broker = await startNatsServer({ environment: natsServerEnvironment(process.env) });
  const members: (GuardedProcess & { name: string })[] = [];
  const stop = async () => {
    await Promise.all(members.map((member) => member.kill()));
    await broker.stop();
  };
  try {
    for (const name of NAMES) {
      const role = name === 'leader' ? name : 'follower';
      const parameters = [program, role, broker.url, join(folder, name)];
      const outputFile = join(folder, `${name}.output`);
      const member = await startGuarded({ command: process.execPath, parameters, outputFile });
      members.push({ name, ...member });
    }
    await untilAnswered(broker.url);
  } catch (error) {
    await stop();
    throw error;
  }
  return { url: broker.url, processes: [...members, { name: 'broker', pid: broker.pid }], stop };
}

async function untilAnswered(url: string): Promise<void> {
  const connection = await connect({ servers: url });
  const ask = () => connection.request(SUBMISSION, 'first', { timeout: 1_000 }).catch(() => null);
  await until('the leader responds', ask, START_TIMEOUT_MS).finally(() => connection.close());
}
