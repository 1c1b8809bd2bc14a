/** `cairn bench`: generates load over several connections and reports throughput and latency. */
import type { ChannelClient, Client } from '@cairn/client';
import { BLOCK_BYTES_MAX } from '@cairn/ledger';
import { exitCodes } from '@cairn/platform';
import { formatCount, formatNumber, formatRange } from '@cairn/toolkit';
import { CairnError, errorRow, exitCodeOf, isErrorCode } from '@cairn/transport';
import { z } from 'zod';
import { defineCommand } from '../../framework/command.ts';
import { connect } from '../../framework/connection.ts';
import { channelOption, connectionOptions, option, wholeNumber } from '../../framework/options.ts';
import { factTable } from '../../terminal/present.ts';
import { withProgress } from '../../terminal/progress.ts';
import { paint } from '../../terminal/terminal.ts';

/**
 * The limit on in-flight bytes per connection. With much more in flight, the client rejects
 * submissions, and the benchmark would measure the client instead of the channel.
 */
const IN_FLIGHT_BYTES_MAX = 32 * 1024 * 1024;

const schema = z.object({
  channel: channelOption,
  transactions: option(wholeNumber(1, 10_000_000).optional(), 'Stop after this many transactions'),
  seconds: option(
    wholeNumber(1, 86_400).optional(),
    'Stop after this many seconds; default 10 unless --transactions is set',
  ),
  size: option(
    wholeNumber(1, BLOCK_BYTES_MAX).default(1_024),
    'Payload size in bytes; default 1024',
    { valueName: 'BYTES' },
  ),
  clients: option(wholeNumber(1, 64).default(2), 'Number of connections; default 2'),
  concurrency: option(
    wholeNumber(1, 10_000).default(500),
    'In-flight transactions per connection, capped at 32 MiB; default 500',
  ),
  ...connectionOptions,
});

type Input = z.output<typeof schema>;

type Report = Awaited<ReturnType<typeof runLoad>>;

function reportView(report: Report): string {
  const { transactions, elapsedMs, latencyMs, blocks } = report;
  const refused = Object.entries(report.refused).map(
    ([code, count]) => `${formatNumber(count)} ${code}`,
  );
  const made = `${formatNumber(blocks.last - blocks.first + 1)} (${formatRange('block', blocks.first, blocks.last)})`;
  const rate = paint('bold', formatNumber(report.transactionsPerSecond));
  const rows = {
    ordered: `${formatCount(transactions, 'transaction')} in ${(elapsedMs / 1000).toFixed(1)} s`,
    rate: `${rate} tx/s, ${report.mebibytesPerSecond} MiB/s`,
    latency: `p50 ${latencyMs.p50} ms, p90 ${latencyMs.p90} ms, p99 ${latencyMs.p99} ms, max ${latencyMs.max} ms`,
    blocks: transactions === 0 ? '0' : made,
    rejected: refused.join(', ') || 'none',
  };
  return factTable(Object.entries(rows));
}

/**
 * Returns the exit code for a run in which no transaction was ordered. It is the code that
 * `cairn submit` would return for the run's first error.
 */
function exitCodeOfRejections({ refused }: Report): number {
  const [code = ''] = Object.keys(refused);
  return isErrorCode(code) ? exitCodeOf(errorRow(code).status) : exitCodes.unavailable;
}

/** The nearest-rank percentile of sorted values, with `share` from 0 to 1; 0 if there are none. */
export function percentile(sorted: readonly number[], share: number): number {
  const position = Math.max(0, Math.ceil(sorted.length * share) - 1);
  return sorted[position] ?? 0;
}

const rounded = (value: number): number => Math.round(value * 100) / 100;

function payloadOf(sizeBytes: number, number: number): Uint8Array {
  const payload = new Uint8Array(sizeBytes);
  payload.set(Buffer.from(`${number} `).subarray(0, sizeBytes));
  return payload;
}

/**
 * Runs the load. Each worker submits one transaction at a time. Latency is measured as an
 * application sees it: from `submit` to the receipt, when a majority has the transaction on disk.
 */
async function runLoad(
  { channel: name, concurrency, seconds, size, transactions }: Input,
  signal: AbortSignal,
  clients: readonly Client[],
  progress: (done: number) => void,
) {
  const endMs = 1000 * (seconds ?? (transactions === undefined ? 10 : 86_400));
  const latenciesMs: number[] = [];
  const refused: Record<string, number> = {};
  const blocks = { first: Number.POSITIVE_INFINITY, last: 0 };
  let begun = 0;
  const beganMs = performance.now();
  const isOver = (): boolean =>
    begun === transactions || performance.now() - beganMs >= endMs || signal.aborted;
  const work = async (channel: ChannelClient): Promise<void> => {
    while (!isOver()) {
      const startMs = performance.now();
      try {
        const { block } = await channel.submit(payloadOf(size, ++begun));
        latenciesMs.push(performance.now() - startMs);
        blocks.first = Math.min(blocks.first, block);
        blocks.last = Math.max(blocks.last, block);
      } catch (error) {
        if (!(error instanceof CairnError) || error.status === 404) throw error;
        // Every transaction would be rejected, for example because of its size.
        if (latenciesMs.length === 0 && !error.retryable) throw error;
        refused[error.code] = (refused[error.code] ?? 0) + 1;
      }
    }
  };
  const ticking = setInterval(() => progress(latenciesMs.length), 250);
  const workers = clients
    .map((client) => client.channel(name))
    .flatMap((channel) => Array.from({ length: concurrency }, () => work(channel)));
  await Promise.all(workers).finally(() => clearInterval(ticking));
  const elapsedMs = performance.now() - beganMs;
  const sorted = latenciesMs.toSorted((left, right) => left - right);
  const perSecond = sorted.length / (elapsedMs / 1000);
  return {
    transactions: sorted.length,
    refused,
    elapsedMs: Math.round(elapsedMs),
    transactionsPerSecond: Math.round(perSecond),
    mebibytesPerSecond: rounded((perSecond * size) / 2 ** 20),
    latencyMs: {
      p50: rounded(percentile(sorted, 0.5)),
      p90: rounded(percentile(sorted, 0.9)),
      p99: rounded(percentile(sorted, 0.99)),
      max: rounded(sorted.at(-1) ?? 0),
    },
    blocks: sorted.length === 0 ? { first: 0, last: 0 } : blocks,
  };
}

export const benchCommand = defineCommand({
  name: 'bench',
  summary: 'Measure throughput and latency of a channel under load',
  examples: {
    'cairn bench -c mychannel': 'submit 1 KiB transactions for ten seconds',
    'cairn bench -c mychannel --transactions 100000 --clients 4':
      'submit a fixed number of transactions',
    'cairn bench -c mychannel --concurrency 1 --clients 1 --json':
      'measure the latency of individual transactions',
  },
  handlesInterrupt: true,
  schema,
  run: async (options, session) => {
    const { terminal, signal } = session;
    const { json, size, transactions = 0 } = options;
    const concurrency = Math.min(options.concurrency, Math.floor(IN_FLIGHT_BYTES_MAX / size));
    const input = { ...options, concurrency };
    const opened = Array.from({ length: input.clients }, () => connect(input, session));
    const clients = (await Promise.all(opened)).map(({ client }) => client);
    if (!json) {
      terminal.note(
        `${formatCount(clients.length, 'connection')} with ${formatCount(concurrency, 'in-flight transaction')} each, ${formatCount(size, 'byte')} per transaction`,
      );
    }
    try {
      const report = await withProgress(terminal, 'submitting', transactions, (progress) =>
        runLoad(input, signal, clients, progress),
      );
      const ended = report.transactions === 0 ? exitCodeOfRejections(report) : exitCodes.done;
      const exitCode = signal.aborted ? exitCodes.interrupted : ended;
      return { json: report, text: reportView(report), exitCode };
    } finally {
      await Promise.all(clients.map((client) => client.close()));
    }
  },
});
