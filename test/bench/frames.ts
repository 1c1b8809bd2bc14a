/**
 * `frames`: measures the cost of encoding and decoding messages between orderers, to justify the
 * optimizations in `packages/orderer/src/frames` and detect regressions.
 */
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import * as frames from '@cairn/orderer/frames';
import { nodeCrypto } from '@cairn/platform';
import type { Entry, Index, MemberId, Term } from '@cairn/raft';
import { type Pieces, whole } from '@cairn/transport';
import { type Bench, say } from './bench.ts';
import { readFlags, type Values } from './options.ts';
import { formatSpread, spreadOf } from './support/statistics.ts';

const flags = {
  rounds: { value: 15, meaning: 'measured rounds' },
  against: { value: '', meaning: 'frames/index.js of another build of packages/orderer, in turn' },
};

type Frames = typeof frames;

const WARM_UP_ROUNDS = 3;
const ROUND_MS = 20;
const PAYLOAD_BYTES_MAX = 1024 * 1024;

const channelId = new Uint8Array(32).fill(7);
const origin = { channelId, node: 1, directory: 0x01020304050607 };
const address = { from: 1 as MemberId, to: 2 as MemberId };
const members = [2, 3, 4, 5] as MemberId[];
const sender = { wallMs: 1_790_000_000_000, isBelowDiskReserve: false, leads: 0, isDrained: false };

export const framesBench: Bench = {
  name: 'frames',
  summary: 'writing and reading the messages between orderers, ns of CPU each',
  flags,
  run: async (words) => runFrames(readFlags(flags, words)),
};

async function runFrames({ rounds, against }: Values<typeof flags>): Promise<void> {
  const builds: Frames[] = [frames];
  if (against !== '') builds.push((await import(pathToFileURL(resolve(against)).href)) as Frames);
  const works = builds.map(worksOf);
  for (const name of Object.keys(works[0] ?? {})) {
    const figures = measure(
      works.map((each) => each[name]!),
      rounds,
    );
    say(`${name.padEnd(34)} ${figures.map((each) => formatSpread(spreadOf(each), 0)).join('   ')}`);
  }
}

/** Returns CPU nanoseconds by build and round. Builds alternate, because machine speed drifts. */
function measure(works: readonly (() => unknown)[], rounds: number): number[][] {
  const figures = works.map((): number[] => []);
  for (let round = 0; round < WARM_UP_ROUNDS + rounds; round++) {
    works.forEach((work, build) => {
      const nanoseconds = costOf(work);
      if (round >= WARM_UP_ROUNDS) figures[build]!.push(nanoseconds);
    });
  }
  return figures;
}

function costOf(work: () => unknown): number {
  const before = process.cpuUsage();
  let count = 0;
  let spentUs = 0;
  while (spentUs < ROUND_MS * 1000) {
    for (let each = 0; each < 100; each++) work();
    count += 100;
    const { user, system } = process.cpuUsage(before);
    spentUs = user + system;
  }
  return (spentUs * 1000) / count;
}

function worksOf(build: Frames): Readonly<Record<string, () => unknown>> {
  const { encodeRaftMessage, openFrame, decodeRaftMessage, HeartbeatFrameWriter } = build;
  const read = (bytes: Uint8Array) => {
    const frame = openFrame(bytes);
    if (typeof frame === 'string' || !frame.isOfChannel(channelId) || !frame.names(2)) return null;
    return decodeRaftMessage(frame, address);
  };
  const [large, small] = [appendOf(1, 500 * 1024), appendOf(20, 1100)];
  const writer = new HeartbeatFrameWriter(origin.directory);
  const heartbeats = Array.from({ length: 100 }, (_, channel) => ({
    type: 'heartbeat' as const,
    channelId: new Uint8Array(32).fill(channel),
    node: 1,
    term: 3,
    commit: 9,
    probe: 0,
  }));
  const writeHeartbeats = () => {
    for (const heartbeat of heartbeats) writer.add(heartbeat, PAYLOAD_BYTES_MAX);
    return writer.take(() => ({ ...sender, own: build.NO_START, known: build.NO_START }));
  };
  const [written] = writeHeartbeats();
  const [largeBytes, smallBytes] = [large, small].map((message) =>
    whole(encodeRaftMessage(origin, message, { members })),
  );
  return {
    ...codesOf(build, [
      ['an append of 500 KiB', encodeRaftMessage(origin, large, { members })],
      ['an append of 20 x 1.1 KB', encodeRaftMessage(origin, small, { members })],
      ['heartbeats of 100 channels', [written!]],
    ]),
    'write an append of 500 KiB': () => encodeRaftMessage(origin, large, { members }),
    '  read it': () => read(largeBytes!),
    'write an append of 20 x 1.1 KB': () => encodeRaftMessage(origin, small, { members }),
    '  read it ': () => read(smallBytes!),
    'write heartbeats of 100 channels': writeHeartbeats,
    '  decode them': () => {
      const frame = openFrame(written!);
      return typeof frame !== 'string' && build.decodeHeartbeats(frame);
    },
  };
}

/** Measures the cost of a frame's MACs for its sender and for each receiver. */
function codesOf(
  build: Frames,
  written: readonly (readonly [string, Pieces])[],
): Readonly<Record<string, () => unknown>> {
  const { addMacs, macKeysOf, readMacs } = build;
  const [own, ...others] = [1, 2, 3, 4, 5].map((seed) =>
    nodeCrypto.createSigner(new Uint8Array(32).fill(seed)),
  );
  const keys = others.map(({ publicKey }) => macKeysOf(nodeCrypto, own!, publicKey));
  const receiver = macKeysOf(nodeCrypto, others.at(-1)!, own!.publicKey);
  // Builds up to 0.8 use the second pair of names.
  const greeting = { challenge: 3, response: 4, question: 3, answer: 4 };
  const numbers = { version: 6, start: 1, count: 2, ...greeting };
  const works = written.flatMap(([name, frame]) => {
    const receivers = frame[0]![3] === 0 ? keys.slice(-1) : keys;
    const sending = receivers.map((each) => each.sending);
    const add = () => addMacs(nodeCrypto, frame, sending, numbers);
    const coded = whole(add());
    const check = () => {
      const read = readMacs(coded);
      return typeof read !== 'string' && read.keyAmong(nodeCrypto, [receiver]);
    };
    if (check() !== receiver) throw new Error(`the code of ${name} does not fit`);
    return [
      [`codes for ${name}`, add],
      [`  check one of ${name}`, check],
    ] as const;
  });
  return Object.fromEntries(works);
}

function appendOf(count: number, bytes: number): frames.AppendMessage {
  const data = new Uint8Array(bytes).fill(5);
  const entries = Array.from(
    { length: count },
    (_, at): Entry => ({ index: (42 + at) as Index, term: 3 as Term, kind: 'data', data }),
  );
  const position = { prevIndex: 41 as Index, prevTerm: 3 as Term, commit: 41 as Index };
  return { ...address, type: 'append', term: 3 as Term, ...position, entries };
}
