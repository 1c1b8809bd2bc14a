/** Command-line options of the `calls` benchmark. */
import {
  dataFolder,
  type Flags,
  parseChoice,
  parseCounts,
  readFlags,
  UsageError,
  type Values,
} from '../options.ts';
import { checkoutsOf, otherCheckout } from '../support/checkout.ts';
import { PROFILE_NAMES } from '../support/volume/volume.ts';
import { formatLoad, type Load, loadOf, parseLoad } from './loads.ts';

const PARTS = ['write', 'idle', 'failover', 'channels', 'scrapes', 'member-down'] as const;
const SYSTEMS = ['library', 'rest', 'etcd', 'jetstream'] as const;
const DISKS = ['local', ...PROFILE_NAMES] as const;
const REST_SERVERS = ['gateway', 'leader', 'follower'] as const;
const FAULTS = ['kill', 'freeze', 'kill-both', 'freeze-both'] as const;

export type FaultName = (typeof FAULTS)[number];
export type System = (typeof SYSTEMS)[number];

export const flags = {
  parts: { value: 'write', meaning: `parts to run, from ${PARTS.join(', ')}` },
  systems: { value: SYSTEMS.join(), meaning: 'systems to measure, separated by commas' },
  against: otherCheckout,
  callers: { value: '1,16,256', meaning: 'write: concurrent callers, separated by commas' },
  channels: { value: '1', meaning: 'write: channels or streams that share the callers' },
  processes: { value: '1,4', meaning: 'write: processes that share the callers' },
  loads: {
    value: '',
    meaning: 'replaces the three options above, as in "callers=1 rate=400,channels=32"',
  },
  disk: {
    value: 'local',
    meaning: `write: local, or emulated volumes (needs root): ${PROFILE_NAMES.join(', ')}`,
  },
  'idle-channels': {
    value: '500,1000',
    meaning: 'channels, scrapes, member-down: counts, separated by commas',
  },
  faults: { value: FAULTS.join(), meaning: 'failover: what happens to the leader and its server' },
  'apart-ms': { value: 0, meaning: 'member-down: round-trip time between the orderers' },
  rounds: { value: 5, meaning: 'measurements of each load on each system' },
  seconds: { value: 2, meaning: 'duration of one measurement' },
  'warm-up': { value: 4, meaning: 'unmeasured seconds of each kind of load before round 1' },
  'lone-warm-up': { value: 3_000, meaning: 'unmeasured sequential writes, for a lone caller' },
  blocks: { value: 10_000, meaning: 'unmeasured one-transaction blocks, which warm up V8' },
  size: { value: 256, meaning: 'payload size in bytes' },
  'rest-server': {
    value: 'gateway',
    meaning: `process that serves REST: ${REST_SERVERS.join(', ')}`,
  },
  token: { value: false, meaning: 'require a bearer token for REST' },
  json: { value: '', meaning: 'write: save the figures of every round to this file' },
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
  const disk = parseChoice('disk', values.disk, DISKS);
  if (disk !== 'local' && parts.some((part) => part !== 'write')) {
    throw new UsageError('--disk applies only to --parts write.');
  }
  if (values['apart-ms'] > 0 && parts.some((part) => part !== 'member-down')) {
    throw new UsageError('--apart-ms applies only to --parts member-down.');
  }
  const loads =
    values.loads === '' ? combine(values) : values.loads.trim().split(/\s+/).map(parseLoad);
  const distinct = new Map(loads.map((load) => [formatLoad(load), load]));
  return {
    ...values,
    parts,
    disk,
    faults: values.faults.split(',').map((name) => parseChoice('faults', name, FAULTS)),
    checkouts: checkoutsOf(values.against),
    systems: values.systems.split(',').map((name) => parseChoice('systems', name, SYSTEMS)),
    loads: parts.includes('write') ? [...distinct.values()] : [],
    'idle-channels': parseCounts('idle-channels', values['idle-channels']).sort((a, b) => a - b),
    'rest-server': parseChoice('rest-server', values['rest-server'], REST_SERVERS),
  };
}

/** Returns every combination of the counts, with no more channels or processes than callers. */
function combine(values: Values<typeof flags>): Load[] {
  const countsOf = (flag: 'callers' | 'channels' | 'processes', max = Infinity) =>
    parseCounts(flag, values[flag]).map((count) => Math.min(count, max));
  const writes = countsOf('callers').flatMap((callers) =>
    countsOf('channels', callers).map((channels) => ({ callers, channels })),
  );
  return writes.flatMap((fields) =>
    countsOf('processes', fields.callers).map((processes) => loadOf({ ...fields, processes })),
  );
}
