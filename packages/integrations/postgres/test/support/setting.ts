/** A real PostgreSQL server, a real cluster and a connector, for this package's tests. */
import { join } from 'node:path';
import type { ChannelClient } from '@cairn/client';
import { type ClusterOptions, startCluster, type TestCluster } from '@cairn/test/support/cluster';
import { cairnProgram, environmentWithoutSettings } from '@cairn/test/support/command';
import { type GuardedProcess, startGuarded } from '@cairn/test/support/guarded-process';
import { type PostgresServer, startPostgres } from '@cairn/test/support/postgres-server';
import { until } from '@cairn/test/support/until';
import { WaitState } from '@cairn/toolkit';
import pg from 'pg';
import { onTestFinished } from 'vitest';
import { Database, runPostgres, type TablesAudit, verifyTables } from '../../src/index.ts';

export interface KeepOptions {
  readonly schema: string;
  readonly channel?: ChannelClient;
  readonly isSigned?: boolean;
  /** Connect through PgBouncer. */
  readonly bouncer?: boolean;
  /** Overrides the connection string, which by default is that of the superuser. */
  readonly address?: string;
}

/** An in-process connector, equivalent to the command. */
export interface Keeper {
  /** The codes of the transient errors. */
  readonly problems: string[];
  /** The messages of all errors, including a fatal one. */
  readonly messages: string[];
  /** The number of blocks in the tables, or null while another connector is active. */
  readonly height: () => number | null | undefined;
  /** Resolves when it stops, or rejects with the fatal error. */
  readonly ended: Promise<void>;
  stop(): Promise<void>;
}

export class Setting {
  readonly server: PostgresServer;
  readonly cluster: TestCluster;
  readonly channel: ChannelClient;

  constructor(server: PostgresServer, cluster: TestCluster, channel: ChannelClient) {
    this.server = server;
    this.cluster = cluster;
    this.channel = channel;
  }

  static async start(options: ClusterOptions = { orderers: 1 }): Promise<Setting> {
    const [server, cluster] = await Promise.all([startPostgres(), startCluster(options)]);
    return new Setting(server, cluster, (await cluster.sdk()).channel('mychannel'));
  }

  keep(options: KeepOptions): Keeper {
    const { schema, channel = this.channel, isSigned = false, bouncer = false } = options;
    const stop = new AbortController();
    const address = options.address ?? this.server.address('postgres', { bouncer });
    const database = new Database(address, schema, {});
    const [problems, messages]: [string[], string[]] = [[], []];
    let height: number | null | undefined;
    const waits = new WaitState({
      waiting: ({ code, message }) => {
        problems.push(code);
        messages.push(message);
      },
      resumed: () => {},
    });
    const ended = runPostgres({
      channel,
      database,
      isSigned,
      signal: stop.signal,
      onWork: (now) => {
        height = now;
      },
      waits,
    }).finally(() => {
      waits.close();
      return database.close();
    });
    ended.catch((error) => messages.push(error.message));
    const end = async (): Promise<void> => {
      stop.abort();
      await ended.catch(() => {});
    };
    onTestFinished(end);
    return { problems, messages, height: () => height, ended, stop: end };
  }

  /** Starts a connector and waits until it is active. */
  async working(options: KeepOptions): Promise<Keeper> {
    const keeper = this.keep(options);
    const isWorking = (): boolean => {
      const height = keeper.height();
      return typeof height === 'number' && height > 0;
    };
    await until('the tables are kept', isWorking, 60_000);
    return keeper;
  }

  /**
   * Runs the real command in its own process. Its output goes to a file in the cluster directory.
   */
  startCommand(address: string, log: string, ...more: readonly string[]): Promise<GuardedProcess> {
    const { directory } = this.cluster;
    const words = [cairnProgram, 'postgres', address, '-c', 'mychannel', '--dir', directory];
    return startGuarded({
      command: process.execPath,
      parameters: [...words, ...more],
      outputFile: join(directory, log),
      environment: environmentWithoutSettings(),
    });
  }

  /** An application's connection, which is closed after the test. */
  async connect(database = 'postgres'): Promise<pg.Client> {
    const client = new pg.Client(this.server.address(database));
    client.on('error', () => {});
    await client.connect();
    onTestFinished(() => client.end().catch(() => {}));
    return client;
  }

  /** Waits until only refused rows are left in the outbox. */
  async ordered(schema: string, database = 'postgres'): Promise<void> {
    const waiting = `SELECT count(*) FROM ${schema}.outbox WHERE refused IS NULL`;
    await until(
      `${schema}.outbox is empty`,
      () => this.server.sql(waiting, database) === '0',
      60_000,
    );
  }

  async verify(database: string, schema = 'cairn', user = 'cairn'): Promise<TablesAudit> {
    const opened = new Database(this.server.address(database, { user }), schema, {});
    const options = { genesis: this.cluster.genesis(), signal: new AbortController().signal };
    return await verifyTables({ ...options, database: opened, onProgress: () => {} }).finally(() =>
      opened.close(),
    );
  }

  async close(): Promise<void> {
    await this.cluster.close();
    await this.server.close();
  }
}
