/**
 * A seeded script of submissions and reads, with rejections, malformed or missing replies and a
 * flapping connection.
 *
 * `CAIRN_HASHES=FILE` writes a hash per seed, covering every request, every outcome and their
 * times. A refactoring of the client must not change these hashes.
 */
import { createHash } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { CairnError } from '@cairn/transport';
import { expect, test } from 'vitest';
import { sampleChannel } from '../support/sample-channel.ts';
import {
  type FrameScript,
  receiptOf,
  rejectionOf,
  serveBatch,
  serveFetch,
  serveInfo,
  stage,
} from '../support/scripted-orderer.ts';
import { seededRandom } from '../support/virtual-time.ts';

const SEEDS = 10;
const STEPS = 150;
/** Longer than any submission and read of the script may take. */
const END_MS = 120_000;
const rejections = ['NOT_LEADER', 'OVERLOADED', 'OUTCOME_UNKNOWN', 'DEADLINE_PASSED'] as const;

async function play(seed: number) {
  const scene = stage();
  const { time, broker, client } = scene;
  const random = seededRandom(seed);
  const happens = (percent: number): boolean => random.below(100) < percent;
  const sample = sampleChannel();
  for (let each = 0; each < 5; each++) sample.addData([`payload ${each}`]);
  const lines: string[] = [];
  const tell = (...words: readonly unknown[]) =>
    lines.push(`${time.monotonicMs()} ${words.join(' ')}`);
  const ordered = new Set<string>();
  const reply: FrameScript = ({ ids, message }) => {
    tell('frame', ids, createHash('sha256').update(message.payload).digest('hex'));
    if (happens(15)) return 'silence';
    if (happens(5)) return { raw: 'no line of JSON' };
    const rejected = rejections[random.below(12)];
    const { channelId } = sample;
    if (rejected !== undefined) return { all: { ...rejectionOf(rejected, 50), channelId } };
    for (const id of ids) ordered.add(id);
    return ids.map((id) => receiptOf(id, { channelId }));
  };
  serveBatch(scene, reply);
  serveInfo(scene, sample);
  serveFetch(scene, sample, (bytes, wanted) => {
    tell('fetch', wanted);
    if (happens(20)) bytes[random.below(bytes.length)]! ^= 1;
    return bytes;
  });
  const channel = client.channel('demo');
  let open = 0;
  const follow = (what: string, outcome: Promise<{ readonly id?: string }>): void => {
    open += 1;
    outcome
      .then(({ id }) => {
        if (id !== undefined) expect(ordered, 'a receipt that nobody gave').toContain(id);
        tell(what, 'done', id);
      })
      .catch((error) => tell(what, error instanceof CairnError ? error.code : String(error)))
      .finally(() => {
        open -= 1;
      });
  };
  for (let step = 0; step < STEPS; step++) {
    for (let count = random.below(4); count > 0; count--) {
      const options = { id: `${step}-${count}`, timeoutMs: 100 + random.below(5_000) };
      follow(options.id, channel.submit('x'.repeat(1 + random.below(2_000)), options));
    }
    if (happens(10))
      follow(
        `block ${step}`,
        channel.block(random.below(6)).then(() => ({})),
      );
    if (happens(3)) broker.stop();
    else if (happens(30)) broker.start();
    await time.pass(random.below(200));
  }
  broker.start();
  await time.pass(END_MS);
  expect(open, 'calls without an outcome').toBe(0);
  return lines;
}

const hashOf = (lines: readonly string[]): string =>
  createHash('sha256').update(lines.join('\n')).digest('hex').slice(0, 16);

test('every call in a random script has one outcome, and a seed is reproducible', async () => {
  const hashes: string[] = [];
  for (let seed = 1; seed <= SEEDS; seed++) hashes.push(hashOf(await play(seed)));
  const { CAIRN_HASHES: file } = process.env;
  if (file !== undefined) {
    writeFileSync(file, hashes.map((hash, at) => `client, seed ${at + 1}: ${hash}\n`).join(''));
  }
  expect(new Set(hashes).size).toBe(SEEDS);
  expect(hashOf(await play(1))).toBe(hashes[0]);
});
