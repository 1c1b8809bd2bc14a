/**
 * Checks that all releases reach the same result on every block.
 *
 * Followers, clients and auditors validate blocks from leaders of other releases. A stricter rule
 * would stop a mixed cluster and make old chains unreadable. A more lenient rule would stop the
 * other release at the first block that relies on it. A new block rule therefore needs a new
 * configuration field. Without the field, all releases agree, and a release that does not know the
 * field prevents it from being set.
 */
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
import { compare, type Difference, type Validator } from './same-rules.ts';
import { isReleased, releaseNames } from './support.ts';

/** The first release is excluded, because it reads only obsolete configurations. */
const releases = releaseNames.filter(isReleased).slice(1);
const newest = releases.at(-1)!;

async function validatorOf(release: string, skip: TestContext['skip']): Promise<Validator> {
  const file = await releasedCode(release, 'rules', skip);
  return (await import(pathToFileURL(file).href)).verifyNext;
}

const remedy =
  'Followers, clients and auditors judge blocks of other releases. Refuse transactions where a leader admits them, or bind the rule to a new field of the configuration: see "Where to make changes" in docs/internals/architecture.md.';
const messagesOf = (found: readonly Difference[]): string[] =>
  found.slice(0, 5).map(({ message }) => message);

describe.each(releases)('blocks that release %s accepts', (release) => {
  test('are still valid', async ({ skip }) => {
    const { differences, valid } = compare(await validatorOf(release, skip), verifyNext, 40);
    const stricter = differences.filter(({ kind }) => kind === 'stricter');
    expect(messagesOf(stricter), remedy).toEqual([]);
    expect(valid).toBeGreaterThan(400);
  });
});

/**
 * Rules that random blocks cannot reach. A block whose header has the wrong body size is rejected
 * as malformed before the rules are checked.
 */
const ofOtherCallers = ['BODY_BYTES'];

test(`release ${newest} accepts every block that the current code accepts`, async ({ skip }) => {
  const { differences } = compare(await validatorOf(newest, skip), verifyNext, 60);
  expect(messagesOf(differences), remedy).toEqual([]);
});

test('the random blocks exercise every rule', () => {
  const { reasons } = compare(verifyNext, verifyNext, 100);
  const unseen = blockFaults.filter((reason) => !reasons.has(reason));
  expect(unseen, 'Draw blocks for it in random-blocks.ts').toEqual(ofOtherCallers);
});

const payloadsOf = ({ body }: Block): Uint8Array[] =>
  idsOf(body).map((_, at) => transactionAt(body, at).payload);

/** Examples of rules that a developer might add by mistake. */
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

test.each(newRules)('a new unconditional block rule is detected: %s', (_, isKept) => {
  const stricter: Validator = (crypto, state, bytes) => {
    const result = verifyNext(crypto, state, bytes);
    if (!result.ok || state === null) return result;
    if (isKept(orThrow(decodeBlock(crypto, bytes)), state)) return result;
    return { ok: false, number: result.state.number, reason: 'LIMITS', message: 'a new rule' };
  };
  expect(compare(verifyNext, stricter, 20).differences).not.toEqual([]);
});
