/** fast-check arbitraries for the Raft messages that have their own frames. */
import type { Entry, Index, MemberId, SnapshotMeta, Term } from '@cairn/raft';
import * as fc from 'fast-check';
import type { FramedMessage } from '../../src/frames/index.ts';

const safe = fc.maxSafeNat();
const term = safe as fc.Arbitrary<Term>;
const index = safe as fc.Arbitrary<Index>;
const bytes = fc.uint8Array({ maxLength: 200 });

export const address = { from: 1 as MemberId, to: 2 as MemberId };
export const channelId = fc.uint8Array({ minLength: 32, maxLength: 32 });
export const node = fc.nat({ max: 0xffffffff });
export const directory = fc.maxSafeNat();

const members = fc
  .uniqueArray(fc.integer({ min: 1, max: 0xffffffff }), { maxLength: 7 })
  .map((ids) => ids.sort((a, b) => a - b) as MemberId[]);

const conf = fc.record({
  voters: members,
  outgoing: members,
  learners: members,
  learnersNext: members,
});

const snapshot: fc.Arbitrary<SnapshotMeta> = fc.record({ index, term, conf, data: bytes });

const entryBody = fc.oneof(
  fc.record({ kind: fc.constant('noop' as const), data: fc.constant(new Uint8Array(0)), term }),
  fc.record({ kind: fc.constantFrom('data' as const, 'config' as const), data: bytes, term }),
);

const append = fc
  .record({
    prevIndex: fc.nat({ max: 2 ** 40 }) as fc.Arbitrary<Index>,
    prevTerm: term,
    commit: index,
    term,
    bodies: fc.array(entryBody, { maxLength: 6 }),
  })
  .map(({ bodies, ...fields }): FramedMessage => {
    const entries = bodies.map(
      (body, position): Entry => ({ ...body, index: (fields.prevIndex + 1 + position) as Index }),
    );
    return { ...address, type: 'append', ...fields, entries };
  });

function simple<T extends object>(fields: { [K in keyof T]: fc.Arbitrary<T[K]> }) {
  return fc
    .record({ ...fields, term })
    .map((values) => ({ ...address, ...values }) as FramedMessage);
}

export const message: fc.Arbitrary<FramedMessage> = fc.oneof(
  append,
  simple({
    type: fc.constant('vote'),
    lastIndex: index,
    lastTerm: term,
    pre: fc.boolean(),
    force: fc.boolean(),
  }),
  simple({ type: fc.constant('voteResponse'), granted: fc.boolean(), pre: fc.boolean() }),
  simple({ type: fc.constant('appendResponse'), reject: fc.constant(false), index }),
  simple({
    type: fc.constant('appendResponse'),
    reject: fc.constant(true),
    index,
    hintIndex: index,
    hintTerm: term,
  }),
  simple({ type: fc.constant('snapshot'), snapshot }),
  simple({ type: fc.constant('timeoutNow'), lastIndex: index }),
);

/** Changes one byte of a valid frame, which finds more bugs than random bytes. */
export function changedAt(frame: Uint8Array, position: number, value: number): Uint8Array {
  const changed = new Uint8Array(frame);
  changed[position % changed.length] = value;
  return changed;
}
