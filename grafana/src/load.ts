/**
 * Generates load for dashboard screenshots: waves of transactions, with reads and occasional
 * duplicates and rejections.
 */
import { spawn } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';

export interface LoadOptions {
  readonly cairnProgram: string;
  readonly directory: string;
  readonly channel: string;
  /** The URLs of the REST APIs. */
  readonly restUrls: readonly string[];
  /** The average number of transactions per second. */
  readonly rate: number;
}

const TURN_MS = 50;
/** The load varies with this period, so that the graphs are not flat. */
const PERIOD_MS = 40_000;
const ODD_REQUESTS_EVERY = 10;

/** Starts the load, and returns a function that stops it. */
export function startLoad(options: LoadOptions): () => Promise<void> {
  const { cairnProgram, directory, channel, rate } = options;
  const words = ['submit', '-c', channel, '--lines', '-', '--json', '--dir', directory];
  const child = spawn(process.execPath, [cairnProgram, ...words], {
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  child.stdin.on('error', () => {});
  let isStopped = false;
  const working = (async () => {
    for (let turn = 0; !isStopped; turn++) {
      const swing = 1 + 0.6 * Math.sin((2 * Math.PI * turn * TURN_MS) / PERIOD_MS);
      const count = Math.floor((rate * TURN_MS * swing) / 1000 + Math.random());
      for (let at = 0; at < count; at++)
        child.stdin.write(`${'pay '.repeat(1 + (at % 40))}${turn}\n`);
      if (turn % ODD_REQUESTS_EVERY === 0) void resubmitId(options, turn);
      if (Math.random() < swing / 2) void fetchBlock(options, turn);
      await sleep(TURN_MS);
    }
  })();
  return async () => {
    isStopped = true;
    await working;
    child.stdin.end();
    await new Promise((ended) => child.once('exit', ended));
  };
}

/**
 * Resubmits one id. The same payload counts as a duplicate, and a different payload is rejected.
 */
async function resubmitId({ restUrls, channel }: LoadOptions, turn: number): Promise<void> {
  const bodies = ['once', 'once', 'not the same'];
  const body = bodies[(turn / ODD_REQUESTS_EVERY) % bodies.length] ?? '';
  const restUrl = restUrls[(turn / ODD_REQUESTS_EVERY) % restUrls.length];
  const headers = { 'idempotency-key': 'once-and-for-all' };
  const request = { method: 'POST', headers, body, signal: AbortSignal.timeout(2_000) };
  await fetch(`${restUrl}/v1/channels/${channel}/transactions`, request).catch(() => null);
}

async function fetchBlock({ restUrls, channel }: LoadOptions, turn: number): Promise<void> {
  const url = `${restUrls[turn % restUrls.length]}/v1/channels/${channel}/blocks/${Math.floor(turn / 10)}`;
  await fetch(url, { signal: AbortSignal.timeout(2_000) })
    .then((response) => response.arrayBuffer())
    .catch(() => null);
}
