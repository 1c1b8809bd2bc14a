/**
 * A real nats-server for tests, with its own temporary directory and a free loopback port.
 *
 * Neither the server nor its directory outlives the test. A missing binary fails the test instead
 * of skipping it.
 */
import { accessSync, constants, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { makeGuardedDirectory } from './guarded-directory.ts';
import { startGuarded } from './guarded-process.ts';

export interface TestNatsServerOptions {
  /** Additional nats-server configuration, apart from the address and port. */
  readonly configuration?: string;
  /** Defaults to a free port. */
  readonly port?: number;
  /** Added to this process's environment. */
  readonly environment?: Readonly<Record<string, string | undefined>>;
}

export interface TestNatsServer {
  readonly url: string;
  readonly port: number;
  /** The process id of nats-server itself, for sending signals. */
  readonly pid: number;
  log(): string;
  /** Kills the server with SIGKILL and removes its directory. */
  stop(): Promise<void>;
}

const startTimeoutMs = 10_000;

/** Starts a server and waits until it listens. On failure, the error includes its output. */
export async function startNatsServer(
  options: TestNatsServerOptions = {},
): Promise<TestNatsServer> {
  const binary = findNatsServer();
  const { path, remove } = makeGuardedDirectory('cairn-nats-');
  const file = join(path, 'nats.conf');
  writeFileSync(file, options.configuration ?? '');
  const port = String(options.port ?? -1);
  const { pid, isRunning, output, kill } = await startGuarded({
    command: binary,
    parameters: ['-c', file, '-a', '127.0.0.1', '-p', port, '--ports_file_dir', path],
    outputFile: join(path, 'output'),
    environment: { ...process.env, ...options.environment },
  });
  const stop = () => kill().then(remove);
  const deadlineMs = Date.now() + startTimeoutMs;
  while (Date.now() < deadlineMs && isRunning()) {
    const url = addressIn(path);
    if (url !== null && output().includes('Server is ready')) {
      return { url, port: Number(new URL(url).port), pid, log: output, stop };
    }
    await sleep(10);
  }
  const error = new Error(`nats-server does not listen. It said:\n${output()}`);
  await stop();
  throw error;
}

function addressIn(directory: string): string | null {
  const name = readdirSync(directory).find((file) => file.endsWith('.ports'));
  if (name === undefined) return null;
  try {
    const addresses: { nats?: string[] } = JSON.parse(readFileSync(join(directory, name), 'utf8'));
    return addresses.nats?.[0] ?? null;
  } catch {
    return null;
  }
}

/** Looks in `NATS_SERVER_BIN`, then in `PATH` and the usual system directories. */
export function findNatsServer(): string {
  const named = process.env.NATS_SERVER_BIN;
  const candidates = named
    ? [named]
    : [...(process.env.PATH ?? '').split(delimiter), '/usr/sbin', '/usr/local/bin'].map(
        (directory) => join(directory, 'nats-server'),
      );
  const found = candidates.find(isExecutable);
  if (found !== undefined) return found;
  throw new Error(
    named
      ? `NATS_SERVER_BIN names ${named}, which cannot be executed.`
      : 'These tests need nats-server: install it (apt-get install nats-server, brew install nats-server) or set NATS_SERVER_BIN.',
  );
}

function isExecutable(file: string): boolean {
  try {
    accessSync(file, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}
