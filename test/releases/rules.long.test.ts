/**
 * What a release said of a block holds for ever.
 *
 * Followers, clients and auditors judge blocks that a leader of another release has cut. If they were stricter, a channel
 * of both releases would stop, and an old one could not be read any more. If they allowed more, the other release would
 * stop at the first block that makes use of it. So a new rule for blocks needs a new field of the configuration: without
 * the field every release judges as before, and a release that does not know the field refuses to see it set.
 */
import { readdirSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import {
  type Block,
  blockFaults,
  type ChainState,
  decodeBlock,
  idsOf,
  orThrow,
  transactionAt,
  verifyNext,
} from '@cairn/ledger';
import { describe, expect, type TestContext, test } from 'vitest';
import { releasedCode } from './released-code.ts';
import { compare, type Difference, type Judge } from './same-rules.ts';

const folder = import.meta.dirname;
/** The first release reads only configurations that nobody writes any more. */
const releases = readdirSync(folder).filter((name) => /^(4d049dd|\d+\.\d+\.\d+)$/.test(name));
const newest = releases
  .filter((name) => name.includes('.'))
  .toSorted((one, other) => one.localeCompare(other, 'en', { numeric: true }))
  .at(-1)!;

async function judgeOf(release: string, skip: TestContext['skip']): Promise<Judge> {
  const file = await releasedCode(release, 'rules', skip);
  return (await import(pathToFileURL(file).href)).verifyNext;
}

const remedy =
  'Followers, clients and auditors judge blocks of other releases. Refuse transactions where a leader admits them, or bind the rule to a new field of the configuration: see "Where to make changes" in docs/internals/architecture.md.';
const messagesOf = (found: readonly Difference[]): string[] =>
  found.slice(0, 5).map(({ message }) => message);

describe.each(releases)('blocks that release %s accepts', (release) => {
  test('are valid for ever', async ({ skip }) => {
    const { differences, valid } = compare(await judgeOf(release, skip), verifyNext, 40);
    const stricter = differences.filter(({ kind }) => kind === 'stricter');
    expect(messagesOf(stricter), remedy).toEqual([]);
    expect(valid).toBeGreaterThan(400);
  });
});

/** Body bytes that the header does not count are malformed already. */
const ofOtherCallers = ['BODY_BYTES'];

test(`release ${newest} accepts what this one accepts, because both order together`, async ({
  skip,
}) => {
  const { differences } = compare(await judgeOf(newest, skip), verifyNext, 60);
  expect(messagesOf(differences), remedy).toEqual([]);
});

test('the drawn blocks reach every rule', () => {
  const { reasons } = compare(verifyNext, verifyNext, 100);
  const unseen = blockFaults.filter((reason) => !reasons.has(reason));
  expect(unseen, 'Draw blocks for it in random-blocks.ts').toEqual(ofOtherCallers);
});

const payloadsOf = ({ body }: Block): Uint8Array[] =>
  idsOf(body).map((_, at) => transactionAt(body, at).payload);

/** Rules as somebody could add them tomorrow. */
const newRules: readonly [string, (block: Block, before: ChainState) => boolean][] = [
  ['a payload has two bytes', (block) => payloadsOf(block).every(({ length }) => length > 1)],
  [
    'a payload is no control character',
    (block) => payloadsOf(block).every(([first]) => first! > 31),
  ],
  ['an id has no slash', ({ body }) => idsOf(body).every((id) => !id.includes('/'))],
  ['an id has two letters', ({ body }) => idsOf(body).every(({ length }) => length > 1)],
  [
    'no year without a block',
    ({ header }, before) => header.timestampMs < before.timestampMs + 3e10,
  ],
  ['terms grow slowly', ({ header }, before) => header.term < before.term + 100],
  [
    'a channel has three members',
    ({ header, body }) =>
      header.kind === 'data' ||
      JSON.parse(Buffer.from(transactionAt(body, 0).payload).toString()).config.members.length > 2,
  ],
];

test.each(newRules)('a new rule for every block is noticed: %s', (_, isKept) => {
  const stricter: Judge = (crypto, state, bytes) => {
    const verdict = verifyNext(crypto, state, bytes);
    if (!verdict.ok || state === null) return verdict;
    if (isKept(orThrow(decodeBlock(crypto, bytes)), state)) return verdict;
    return { ok: false, number: verdict.state.number, reason: 'LIMITS', message: 'a new rule' };
  };
  expect(compare(verifyNext, stricter, 20).differences).not.toEqual([]);
});
