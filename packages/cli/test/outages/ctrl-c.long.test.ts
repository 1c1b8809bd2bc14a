/** A command that gets Ctrl-C reports what it may have changed, and its advice is safe to follow. */
import { Readable } from 'node:stream';
import { exitCodes } from '@cairn/platform';
import { recordingTerminal, run } from '@cairn/test/support/session';
import { afterEach, expect, test, vi } from 'vitest';
import { changes, describeOrderers } from './changes.ts';
import { rows } from './commands.ts';
import { Deployment } from './deployment.ts';
import { enterState } from './states.ts';
import { COMMAND } from './virtual-host.ts';

const SUBMIT = 'submit -c trade --author {seed}';

let stdin: { mockRestore(): void } | undefined;
afterEach(() => stdin?.mockRestore());

function pipe(text: string): void {
  const stream = Readable.from([Buffer.from(text)]) as typeof process.stdin;
  stdin = vi.spyOn(process, 'stdin', 'get').mockReturnValue(stream);
}

/** Presses Ctrl-C when `isTime` first holds for a message, and loses all replies from then on. */
async function interrupt(
  it: Deployment,
  line: string,
  isTime: (from: string | null) => boolean,
  environment: Record<string, string> = {},
) {
  const controller = new AbortController();
  let abortedMs = 0;
  it.host.delayMs = (from, to) => {
    if (!controller.signal.aborted && isTime(from)) {
      abortedMs = it.host.world.nowMs;
      controller.abort();
      // A timer of the command lets the host stop advancing time.
      it.host.after(0, () => {});
    }
    return controller.signal.aborted && to === COMMAND ? null : 1;
  };
  const { terminal, out, notes } = recordingTerminal(environment);
  const words = it.expand(`${line} --json --dir @acme`).split(' ');
  const exitCode = await it.host.drive(run(words, { terminal, signal: controller.signal }));
  expect(exitCode, notes.join('\n')).toBe(exitCodes.interrupted);
  expect(it.host.world.nowMs - abortedMs).toBeLessThan(100);
  it.host.delayMs = () => 1;
  it.wait(2_000);
  const { error } = JSON.parse(out.at(-1)!);
  expect(error.code).toBe('INTERRUPTED');
  return { ...error, notes: notes.join('\n') };
}

const heightOf = (it: Deployment): number => it.copies[0]!.height;

function whenBlockIsAdded(it: Deployment): () => boolean {
  const before = heightOf(it);
  return () => it.copies.some(({ height }) => height > before);
}

test.each([
  ['an argument', 'payment', '', /^[\da-f-]{36}$/],
  ['standard input', '-', 'payment', /^[\da-f-]{36}$/],
  ['a key', '--key seat --after 0 {"eventId":"payment"}', '', /^seat.1$/],
  [
    'an atomic batch',
    '--atomic -',
    '{"transactions":[{"id":"one","text":"a"},{"id":"two","text":"b"}]}',
    /^one,two$/,
  ],
])('a submission of %s reports its ids, and is committed once', async (_, words, input, ids) => {
  const it = await Deployment.start('oneOwner');
  const before = heightOf(it);
  pipe(input);
  const report = await interrupt(it, `${SUBMIT} ${words}`, whenBlockIsAdded(it));
  expect(report.outcome).toBe('unknown');
  expect(report.ids.join()).toMatch(ids);
  for (const id of report.ids) expect(report.notes).toContain(id);
  pipe(input);
  const added = / --id \S+/.exec(report.notes)?.[0] ?? '';
  expect(await it.must(`${SUBMIT} ${words}${added}`)).toContain('already ordered');
  expect(heightOf(it)).toBe(before + 1);
});

test('an import from a pipe reports the prefix with which it resumes', async () => {
  const it = await Deployment.start('oneOwner');
  pipe('payment\n');
  const { outcome, idPrefix, notes } = await interrupt(
    it,
    `${SUBMIT} --lines -`,
    whenBlockIsAdded(it),
  );
  expect(outcome).toBe('unknown');
  expect(notes).toContain(`--id-prefix ${idPrefix}`);
  pipe('payment\n');
  expect(await it.must(`${SUBMIT} --lines - --id-prefix ${idPrefix}`)).toContain('earlier attempt');
});

test('a submission that was not sent says so', async () => {
  const it = await Deployment.start('oneOwner');
  const before = heightOf(it);
  const report = await interrupt(it, `${SUBMIT} payment`, (from) => from === COMMAND);
  expect(report).toMatchObject({
    outcome: 'not-sent',
    message: 'Interrupted. Nothing was submitted.',
  });
  expect(heightOf(it)).toBe(before);
});

test('a dry run reports no change, even while the leader checks it', async () => {
  const it = await Deployment.start('oneOwner');
  const line = 'channel freeze -c trade --dry-run';
  let count = 0;
  it.host.delayMs = (from) => {
    if (from === COMMAND) count++;
    return 1;
  };
  await it.must(line);
  const report = await interrupt(it, line, (from) => from === COMMAND && --count === 0);
  expect(report.message).toBe('Interrupted.');
});

test('a change whose receipt has arrived is reported as confirmed', async () => {
  const it = await Deployment.start('oneOwner');
  const block = heightOf(it);
  const report = await interrupt(
    it,
    'channel freeze -c trade',
    (from) => from === COMMAND && it.config.frozen === true,
  );
  expect(report).toMatchObject({ outcome: 'incomplete', channels: ['trade'] });
  expect(report.notes).toContain(`trade (${report.ids[0]} in block ${block})`);
  expect(report.notes).not.toContain('unknown');
});

test('a transfer to the best follower is not to be repeated blindly', async () => {
  const it = await Deployment.start('oneOwner');
  const { notes } = await interrupt(
    it,
    'member transfer-leader -c trade',
    () => it.leader !== it.names.first,
  );
  expect(notes).toMatch(/Check the leader with "cairn status.*before you repeat/);
});

test('a recovery is to be repeated only if the channel still has no leader', async () => {
  const it = await Deployment.start('oneOwner');
  await enterState(it, 'a majority is down');
  const { notes } = await interrupt(it, 'recover -c trade --yes', () => it.leader !== undefined);
  expect(notes).toMatch(/orderer1 .*only if a channel still has no leader/);
});

const others = ['channel create', 'orderer drain', 'orderer stop'];

test.each([
  ...changes.filter(([name]) => !/--all|transfer|unfreeze|(admin|writer|member) remove/.test(name)),
  ...others.map((name) => [name, rows[name]!] as const),
])('%s reports its first change, and can be finished', async (_, row) => {
  const it = await Deployment.start(row.layout ?? 'oneOwner');
  await enterState(it, 'healthy', row.prepare);
  const snapshot = () =>
    JSON.stringify([describeOrderers(it), it.copies.map(({ height }) => height), it.leader]);
  const before = snapshot();
  const { message } = await interrupt(it, row.line, () => snapshot() !== before, row.environment);
  expect(message).toMatch(/outcome is unknown|did not finish/);
  const advised = /To finish, .*"cairn (.*)"/.exec(message)?.[1];
  if (advised === undefined) expect(message).toContain('run the same command again');
  const text = await it.must(advised ?? row.line);
  expect(row.isDone(it, text), text).toBe(true);
});
