/** Command-line options of the `calls` benchmark. */
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { dataFolder, type Flags, readFlags, UsageError } from '../options.ts';
import { parseChoice } from '../scale/flags.ts';

const PARTS = ['write', 'read'] as const;
const SYSTEMS = ['library', 'rest', 'etcd', 'jetstream'] as const;
const REST_SERVERS = ['gateway', 'leader', 'follower'] as const;

export type Part = (typeof PARTS)[number];
export type System = (typeof SYSTEMS)[number];

export const flags = {
  parts: { value: PARTS.join(), meaning: 'write transactions, read blocks by number, or both' },
  systems: { value: SYSTEMS.join(), meaning: 'systems to measure, separated by commas' },
  against: { value: '', meaning: 'another built checkout of Cairn, measured in the same rounds' },
  callers: { value: '1,16,256', meaning: 'write: concurrent callers, separated by commas' },
  channels: {
    value: '1',
    meaning: 'write: channels or streams that share the callers; REST and etcd always use one',
  },
  readers: { value: '256', meaning: 'read: concurrent callers, separated by commas' },
  processes: { value: '1,4', meaning: 'processes that share the callers; wrk always uses one' },
  rounds: { value: 5, meaning: 'measurements of each cell' },
  seconds: { value: 2, meaning: 'duration of one measurement' },
  'warm-up': { value: 4, meaning: 'unmeasured seconds of load from each client before round 1' },
  'lone-warm-up': {
    value: 3_000,
    meaning: 'unmeasured sequential writes, if --callers includes 1',
  },
  blocks: { value: 10_000, meaning: 'one-transaction blocks to read; writing them warms up V8' },
  size: { value: 256, meaning: 'payload size in bytes' },
  'rest-server': {
    value: 'gateway',
    meaning: `process that serves REST: ${REST_SERVERS.join(', ')}`,
  },
  token: { value: false, meaning: 'require a bearer token for REST' },
  json: { value: '', meaning: 'save the figures of every round to this file' },
  chart: { value: '', meaning: 'write an SVG chart of the write throughput to this file' },
  from: { value: '', meaning: 'load the figures from this --json file instead of measuring' },
  folder: dataFolder,
} as const satisfies Flags;

export type CallsOptions = ReturnType<typeof parseOptions>;

export function parseOptions(words: readonly string[]) {
  const values = readFlags(flags, words);
  const parts = values.parts.split(',').map((name) => parseChoice('parts', name, PARTS));
  for (const flag of ['rounds', 'seconds', 'size', 'blocks'] as const) {
    if (values[flag] === 0) throw new UsageError(`--${flag} must be at least 1.`);
  }
  const against = values.against && resolve(values.against);
  if (against !== '' && !existsSync(join(against, 'packages/client/dist/index.js'))) {
    throw new UsageError(`${against} is not a built checkout. Run "npm ci" there first.`);
  }
  return {
    ...values,
    against,
    parts,
    systems: values.systems.split(',').map((name) => parseChoice('systems', name, SYSTEMS)),
    callers: parseCounts('callers', values.callers),
    channels: parseCounts('channels', values.channels),
    readers: parseCounts('readers', values.readers),
    processes: parseCounts('processes', values.processes),
    'rest-server': parseChoice('rest-server', values['rest-server'], REST_SERVERS),
  };
}

function parseCounts(flag: string, text: string): number[] {
  if (/^[1-9]\d*(,[1-9]\d*)*$/.test(text)) return [...new Set(text.split(',').map(Number))];
  throw new UsageError(`--${flag} takes positive integers separated by commas, not "${text}".`);
}
