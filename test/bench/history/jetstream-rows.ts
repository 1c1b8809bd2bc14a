/** The rows of the `history` benchmark that JetStream has too. JetStream checks no signatures. */
import { randomUUID } from 'node:crypto';
import { rmSync } from 'node:fs';
import { connect, type NatsConnection } from 'nats';
import { until } from '../../support/until.ts';
import { say } from '../bench.ts';
import { type JetStreamCluster, startJetStream } from '../support/jetstream-cluster.ts';
import { PAYLOAD_BYTES } from '../support/ledger/history.ts';
import { payloadOf, STREAM, SUBJECT } from '../support/load.ts';
import { type Figures, format } from '../support/report.ts';
import type { Workspace } from '../support/workspace.ts';
import { measureCost } from './cost.ts';

type Row = 'replay' | 'catch-up';

export const isJetStreamRow = (row: string): row is Row => row === 'replay' || row === 'catch-up';

const PUBLISHERS = 256;
const CONSUMER_WINDOW = 4_096;
const CATCH_UP_TIMEOUT_MS = 3_600_000;

export class JetStreamHistory {
  readonly #cluster: JetStreamCluster;
  readonly #connection: NatsConnection;
  readonly #count: number;

  private constructor(cluster: JetStreamCluster, connection: NatsConnection, count: number) {
    this.#cluster = cluster;
    this.#connection = connection;
    this.#count = count;
  }

  static async start(workspace: Workspace, count: number): Promise<JetStreamHistory> {
    const cluster = await startJetStream(workspace);
    const connection = await connect({ servers: cluster.url, noAsyncTraces: true });
    workspace.defer(() => connection.close());
    say(`JetStream: publishing ${format(count)} messages`);
    const [stream, payload] = [connection.jetstream(), payloadOf(PAYLOAD_BYTES)];
    let sent = 0;
    const publish = async (): Promise<void> => {
      while (sent++ < count) await stream.publish(SUBJECT, payload, { msgID: randomUUID() });
    };
    await Promise.all(Array.from({ length: PUBLISHERS }, publish));
    return new JetStreamHistory(cluster, connection, count);
  }

  measure(row: Row): Promise<Figures> {
    return row === 'replay' ? this.#measureCost(() => this.#replay()) : this.#measureCatchUp();
  }

  #measureCost(work: () => Promise<unknown>): Promise<Figures> {
    return measureCost(this.#count, () => this.#cluster.runningServers(), work);
  }

  async #replay(): Promise<void> {
    const consumer = await this.#connection.jetstream().consumers.get(STREAM);
    let bytes = 0;
    for await (const { data } of await consumer.consume({ max_messages: CONSUMER_WINDOW })) {
      bytes += data.length;
      if (bytes === this.#count * PAYLOAD_BYTES) return;
    }
    throw new Error(`Replayed only ${bytes} bytes.`);
  }

  async #measureCatchUp(): Promise<Figures> {
    const { directory, monitorUrl, restart } = await this.#cluster.stopFollower();
    rmSync(directory, { recursive: true });
    const hasAll = async () => {
      const { messages } = (await (await fetch(`${monitorUrl}/jsz`)).json()) as {
        messages: number;
      };
      return messages >= this.#count;
    };
    return this.#measureCost(async () => {
      await restart();
      await until('the server had every message', hasAll, CATCH_UP_TIMEOUT_MS);
    });
  }
}
