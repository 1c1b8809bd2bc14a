/**
 * `outages`: reads stored blocks while two of three orderers are unavailable. Reads start at a fixed
 * rate and do not wait for each other, so that failures neither delay later reads nor add up.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ChannelClient } from '@cairn/client';
import { until } from '../../support/until.ts';
import { type Bench, say } from '../bench.ts';
import { dataFolder, parseChoice, readFlags, type Values } from '../options.ts';
import { checkoutsOf, otherCheckout } from '../support/checkout.ts';
import { CHANNEL, payloadOf } from '../support/load.ts';
import { format, systemOf } from '../support/report.ts';
import { spreadOf } from '../support/statistics.ts';
import { type Workspace, withCleanUp, withWorkspace } from '../support/workspace.ts';
import {
  libraryReads,
  RANGE_BLOCKS,
  READ_KINDS,
  READ_LIMIT_MS,
  type ReadKind,
  type Reads,
  restReads,
  type Target,
} from './reads.ts';
import { ROWS, type Stage, startStage } from './rows.ts';

const ROW_NAMES = Object.keys(ROWS) as (keyof typeof ROWS)[];

const flags = {
  rows: { value: ROW_NAMES.join(','), meaning: 'the outages to measure' },
  rounds: { value: 15, meaning: 'reads of each kind by each connected client, and new clients' },
  against: otherCheckout,
  folder: dataFolder,
};

export const outagesBench: Bench = {
  name: 'outages',
  summary: 'success and latency of reads while the majority is stopped, paused or partitioned',
  flags,
  run: async (words) => runOutages(readFlags(flags, words)),
};

const FIRST_READ_AFTER_MS = 5_000;
const READ_INTERVAL_MS = 35;
const PAYLOAD_BYTES = 256;
const SIDES = ['library', 'REST', 'new client'] as const;

interface Sample {
  readonly side: (typeof SIDES)[number];
  readonly kind: ReadKind;
  /** Null if the read failed. */
  readonly durationMs: number | null;
}

async function runOutages({ rows, rounds, against, folder }: Values<typeof flags>): Promise<void> {
  const names = rows.split(',').map((name) => parseChoice('rows', name, ROW_NAMES));
  const checkouts = checkoutsOf(against);
  await withWorkspace(folder, async ({ folder: parent }) => {
    say('\n| Row | System | Side | Successes | Median, ms | Max, ms | Failures |');
    say('|---|---|---|---|---|---|---|');
    for (const name of names) {
      for (const checkout of checkouts) {
        const samples = await withCleanUp(parent, async (workspace) =>
          measure(workspace, await startStage(workspace, checkout, ROWS[name]), rounds),
        );
        for (const side of SIDES) {
          const figures = describeSamples(samples.filter((each) => each.side === side));
          say(`| ${[name, systemOf('Cairn', checkout), side, ...figures].join(' | ')} |`);
        }
      }
    }
  });
}

function describeSamples(samples: readonly Sample[]): string[] {
  const durationsMs = samples.flatMap(({ durationMs }) => durationMs ?? []);
  const { median, max } = spreadOf(durationsMs);
  const failures = READ_KINDS.flatMap((kind) => {
    const { length } = samples.filter((each) => each.kind === kind && each.durationMs === null);
    return length === 0 ? [] : `${length} ${kind}`;
  });
  return [
    `${durationsMs.length}/${samples.length}`,
    format(median),
    format(max),
    failures.join(', '),
  ];
}

async function measure(workspace: Workspace, stage: Stage, rounds: number): Promise<Sample[]> {
  const connect = async (): Promise<ChannelClient> => {
    const client = await stage.cluster.connect();
    workspace.defer(() => client.close());
    return client.channel(CHANNEL);
  };
  // Each read of a client has its own first block, so that no cache can answer it.
  const count = (1 + rounds) * READ_KINDS.length + RANGE_BLOCKS;
  const targets = await writeBlocks(await connect(), count, stage);
  const library = libraryReads(await connect());
  const rest = restReads(`${stage.survivor.http}/v1/channels/${CHANNEL}`);
  for (const [at, kind] of READ_KINDS.entries()) {
    for (const reads of [library, rest])
      await reads[kind](targets[at]!, AbortSignal.timeout(READ_LIMIT_MS));
  }

  await stage.startOutage();
  await sleep(FIRST_READ_AFTER_MS);
  const samples: Promise<Sample>[] = [];
  const start = (
    side: Sample['side'],
    kind: ReadKind,
    target: Target,
    open: () => Promise<Reads>,
  ) => {
    const duration = timeRead(async (signal) => (await open())[kind](target, signal));
    samples.push(duration.then((durationMs) => ({ side, kind, durationMs })));
    return sleep(READ_INTERVAL_MS);
  };
  for (let round = 0; round < rounds; round++) {
    const targetAt = (at: number) => targets[(1 + round) * READ_KINDS.length + at]!;
    for (const [at, kind] of READ_KINDS.entries()) {
      await start('library', kind, targetAt(at), async () => library);
      await start('REST', kind, targetAt(at), async () => rest);
    }
    const kind = READ_KINDS[round % READ_KINDS.length]!;
    await start('new client', kind, targetAt(0), async () => libraryReads(await connect()));
  }
  return Promise.all(samples);
}

/** Writes one transaction per block, and waits until the survivor can prove them all. */
async function writeBlocks(channel: ChannelClient, count: number, { survivor }: Stage) {
  const targets: Target[] = [];
  for (let at = 0; at < count; at++)
    targets.push(await channel.submit(payloadOf(PAYLOAD_BYTES), { id: `payment-${at}` }));
  const last = targets.at(-1)!.block;
  const isCertified = () =>
    channel.blockOf(survivor.name, last, { certified: true }).catch(() => null);
  await until(`${survivor.name} has certified the last block`, isCertified);
  return targets;
}

/** Returns the duration in milliseconds, or null if the read fails or exceeds the limit. */
async function timeRead(read: (signal: AbortSignal) => Promise<void>): Promise<number | null> {
  const startMs = performance.now();
  try {
    await read(AbortSignal.timeout(READ_LIMIT_MS));
  } catch {
    return null;
  }
  const durationMs = performance.now() - startMs;
  return durationMs <= READ_LIMIT_MS ? durationMs : null;
}
