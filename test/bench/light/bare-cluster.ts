/**
 * A baseline with only the messages and syncs of a transaction: three Node.js processes and a NATS
 * server. Any extra time that Cairn takes is due to signatures, hashes, Raft and the database.
 */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { natsServerEnvironment } from '@cairn/cli';
import { connect } from 'nats';
import { startNatsServer } from '../../support/nats-server.ts';
import type { Cluster } from '../peers/cairn-cluster.ts';
import { type GuardedProcess, startGuarded } from '../support/guarded-process.ts';
import { SUBMISSION } from './bare-subjects.ts';

const NAMES = ['leader', 'follower1', 'follower2'];
const START_TIMEOUT_MS = 10_000;
const POLL_MS = 50;
const program = fileURLToPath(new URL('bare-member.js', import.meta.url));

export async function startBare(folder: string): Promise<Cluster> {
  mkdirSync(folder, { recursive: true });
  const broker = await startNatsServer({ environment: natsServerEnvironment(process.env) });
  const members: GuardedProcess[] = [];
  const stop = async () => {
    await Promise.all(members.map((member) => member.kill()));
    await broker.stop();
  };
  try {
    for (const name of NAMES) {
      const role = name === 'leader' ? name : 'follower';
      const words = [process.execPath, program, role, broker.url, join(folder, name)];
      members.push(await startGuarded({ name, words, outputFile: join(folder, `${name}.output`) }));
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
  const deadlineMs = performance.now() + START_TIMEOUT_MS;
  try {
    for (;;) {
      try {
        await connection.request(SUBMISSION, 'first', { timeout: 1_000 });
        return;
      } catch (error) {
        if (performance.now() > deadlineMs) throw error;
        await sleep(POLL_MS);
      }
    }
  } finally {
    await connection.close();
  }
}
