/**
 * A real PostgreSQL server and PgBouncer for tests, with their own directory and free loopback
 * ports. Neither outlives the test process.
 *
 * Both refuse to run as root, so they run as `nobody` if the tests run as root.
 */

import { execFileSync, spawnSync } from 'node:child_process';
import {
  chmodSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { makeGuardedDirectory } from './guarded-directory.ts';
import { type GuardedProcess, startGuarded } from './guarded-process.ts';
import { findFreePorts, freePorts } from './ports.ts';
import { hasProgram } from './programs.ts';
import { until } from './until.ts';

const isRoot = process.getuid?.() === 0;
const asNobody = isRoot ? ['setpriv', '--reuid=65534', '--regid=65534', '--clear-groups'] : [];
const debian = '/usr/lib/postgresql';
const LOCK_TIMEOUT_MS = 20_000;

/** Returns the binary directory from `POSTGRES_BIN`, or of Debian's latest version, or null. */
export function findPostgres(): string | null {
  if (!hasProgram('PostgreSQL')) return null;
  const named = process.env.POSTGRES_BIN;
  if (named) return named;
  const versions = existsSync(debian)
    ? readdirSync(debian).sort((a, b) => Number(b) - Number(a))
    : [];
  const folders = versions.map((version) => join(debian, version, 'bin'));
  return folders.find((folder) => existsSync(join(folder, 'initdb'))) ?? null;
}

export const hasPgBouncer = (): boolean => hasProgram('pgbouncer');

export interface PostgresOptions {
  /** The directory of the PostgreSQL binaries. */
  readonly programs?: string | null;
  /** Additional lines for postgresql.conf. */
  readonly settings?: readonly string[];
}

export class PostgresServer {
  readonly directory: string;
  readonly port: number;
  readonly bouncerPort: number;
  readonly programs: string;
  readonly #remove: () => Promise<void>;
  #server: GuardedProcess | null = null;
  #bouncer: GuardedProcess | null = null;
  #replica: GuardedProcess | null = null;

  constructor(place: {
    directory: string;
    port: number;
    programs: string;
    remove: () => Promise<void>;
  }) {
    this.directory = place.directory;
    this.port = place.port;
    this.bouncerPort = place.port + 1;
    this.programs = place.programs;
    this.#remove = place.remove;
  }

  /** Returns a database's URL. With `bouncer`, the URL goes through PgBouncer. */
  address(database = 'postgres', { bouncer = false, user = 'cairn' } = {}): string {
    return `postgres://${user}@127.0.0.1:${bouncer ? this.bouncerPort : this.port}/${database}`;
  }

  async start(): Promise<void> {
    const [command, ...words] = [
      ...asNobody,
      join(this.programs, 'postgres'),
      '-D',
      join(this.directory, 'data'),
    ];
    const outputFile = join(this.directory, 'postgres.log');
    const startOnce = () => startGuarded({ command: command!, parameters: words, outputFile });
    this.#server = await startOnce();
    await until('PostgreSQL answers', async () => {
      if (!this.#server?.isRunning()) {
        const log = readFileSync(outputFile, 'utf8').slice(-2_000);
        // A killed server's child processes take a moment to release the server's shared memory.
        if (!/pre-existing shared memory[^\n]*\n[^\n]*\s*$/.test(log)) throw new Error(log);
        this.#server = await startOnce();
      }
      const words = ['-q', '-h', '127.0.0.1', '-p', `${this.port}`];
      return spawnSync(join(this.programs, 'pg_isready'), words).status === 0;
    });
  }

  /** Kills the server with SIGKILL, which loses any unwritten WAL. Its children exit too. */
  async kill(): Promise<void> {
    await this.#server?.kill();
    // A new server starts only after all children have released the shared memory.
    await until(
      'its children have ended',
      () => spawnSync('pgrep', ['-f', `${this.directory}/data`]).status !== 0,
    );
  }

  /** Signals the server's main process. While it is paused, new connections get no response. */
  signalPostmaster(signal: 'SIGSTOP' | 'SIGCONT'): void {
    this.#server!.signal(signal);
  }

  /** Signals the server's child processes, which serve the existing connections. */
  signalBackends(signal: 'SIGSTOP' | 'SIGCONT'): void {
    execFileSync('pkill', [`-${signal.slice('SIG'.length)}`, '-P', `${this.#server!.pid}`]);
  }

  /** Creates a replica of the current state, which receives no later changes. */
  copyToReplica(): void {
    const replica = join(this.directory, 'replica');
    const words = ['-h', '127.0.0.1', '-p', `${this.port}`, '-U', 'cairn', '-c', 'fast'];
    for (const [program, ...rest] of [
      [join(this.programs, 'pg_basebackup'), ...words, '-D', replica],
      ['touch', join(replica, 'standby.signal')],
    ]) {
      const [command, ...all] = [...asNobody, program!, ...rest];
      execFileSync(command!, all, { stdio: 'pipe' });
    }
  }

  /** Starts a streaming replica. From then on, a commit waits until the replica has synced it. */
  async startSynchronousReplica(): Promise<void> {
    this.copyToReplica();
    const [port] = await freePorts(1);
    const [command, ...parameters] = [
      ...[...asNobody, join(this.programs, 'postgres'), '-D', join(this.directory, 'replica')],
      ...['-p', `${port}`],
      ...['-c', `primary_conninfo=host=127.0.0.1 port=${this.port} user=cairn`],
    ];
    const outputFile = join(this.directory, 'replica.log');
    this.#replica = await startGuarded({ command: command!, parameters, outputFile });
    this.sql(`ALTER SYSTEM SET synchronous_standby_names = '*'; SELECT pg_reload_conf()`);
    const state = () => this.sql('SELECT state, sync_state FROM pg_stat_replication');
    await until('the replica is synchronous', () => state() === 'streaming|sync');
  }

  /** Kills the server and starts the replica in its place. It is read-only until `pg_promote()`. */
  async failOver(): Promise<void> {
    await this.kill();
    renameSync(join(this.directory, 'data'), join(this.directory, 'lost'));
    renameSync(join(this.directory, 'replica'), join(this.directory, 'data'));
    await this.start();
  }

  async startBouncer(): Promise<void> {
    const file = join(this.directory, 'pgbouncer.ini');
    const lines = [
      ...['[databases]', `* = host=127.0.0.1 port=${this.port} user=cairn`, '[pgbouncer]'],
      ...['listen_addr = 127.0.0.1', `listen_port = ${this.bouncerPort}`, 'unix_socket_dir ='],
      ...['auth_type = any', 'pool_mode = transaction', 'default_pool_size = 5'],
      // Reconnect quickly to a restarted database.
      'server_login_retry = 0.5',
    ];
    writeFileSync(file, `${lines.join('\n')}\n`);
    const [command, ...words] = [...asNobody, 'pgbouncer', file];
    const outputFile = join(this.directory, 'pgbouncer.log');
    this.#bouncer = await startGuarded({ command: command!, parameters: words, outputFile });
    await until('PgBouncer listens', () => readFileSync(outputFile, 'utf8').includes('process up'));
  }

  async killBouncer(): Promise<void> {
    await this.#bouncer?.kill();
  }

  /**
   * Runs a PostgreSQL program such as `psql` or `pg_dump`, and returns its output.
   *
   * This blocks the test process. A lock timeout prevents a deadlock if the test holds a lock that
   * the program needs.
   */
  run(program: string, words: readonly string[], input?: string): string {
    const all = ['-h', '127.0.0.1', '-p', `${this.port}`, '-U', 'cairn', ...words];
    const env = { ...process.env, PGOPTIONS: `-c lock_timeout=${LOCK_TIMEOUT_MS}` };
    const options = { encoding: 'utf8', maxBuffer: 2 ** 30, stdio: 'pipe', env } as const;
    return execFileSync(join(this.programs, program), all, {
      ...options,
      ...(input !== undefined && { input }),
    });
  }

  /** Runs SQL statements, and returns one line per row with columns separated by `|`. */
  sql(statements: string, database = 'postgres'): string {
    return this.run('psql', ['-XAtq', '-v', 'ON_ERROR_STOP=1', '-d', database], statements).trim();
  }

  async close(): Promise<void> {
    await this.killBouncer();
    await this.#replica?.kill();
    await this.kill();
    await this.#remove();
  }
}

/** Starts a server with the superuser `cairn` and no passwords. */
export async function startPostgres(options: PostgresOptions = {}): Promise<PostgresServer> {
  const programs = options.programs ?? findPostgres();
  if (programs === null) throw new Error('These tests need PostgreSQL: apt-get install postgresql');
  const guarded = makeGuardedDirectory('cairn-postgres-');
  chmodSync(guarded.path, 0o755);
  const directory = join(guarded.path, 'server');
  mkdirSync(directory);
  if (isRoot) execFileSync('chown', ['65534:65534', directory]);
  const { nats: port } = await findFreePorts();
  const data = join(directory, 'data');
  const words = [
    join(programs, 'initdb'),
    '-D',
    data,
    '-U',
    'cairn',
    '--auth=trust',
    '-E',
    'UTF8',
    '--locale=C',
    '--no-sync',
  ];
  const [command, ...rest] = [...asNobody, ...words];
  execFileSync(command!, rest, { stdio: 'pipe' });
  const settings = [
    ...[`port = ${port}`, "listen_addresses = '127.0.0.1'", "unix_socket_directories = ''"],
    // Syncs are unnecessary, because killing a process does not lose the page cache.
    ...['fsync = off', 'max_connections = 50', ...(options.settings ?? [])],
  ];
  writeFileSync(join(data, 'postgresql.auto.conf'), `${settings.join('\n')}\n`);
  const server = new PostgresServer({ directory, port, programs, remove: guarded.remove });
  await server.start();
  return server;
}
