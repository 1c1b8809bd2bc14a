/** `cairn submit --lines` must order each line exactly once, however often it is interrupted. */
import { spawn, spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { cairnProgram, shortTimeout } from '../support/command.ts';
import { settled } from '../support/settled.ts';
import { type LocalCluster, startLocalCluster } from './support.ts';

let cluster: LocalCluster;

beforeAll(async () => {
  cluster = await startLocalCluster(3);
}, 90_000);
afterAll(() => cluster?.close(), 60_000);

const lines = (count: number, word: string): string[] =>
  Array.from({ length: count }, (_, i) => `${word} ${i % 1000}`);

function fileWith(name: string, content: readonly string[]): string {
  const path = join(cluster.dir, name);
  writeFileSync(path, `${content.join('\n')}\n`);
  return path;
}

/** Returns the channel's payloads that start with the word, in any order. */
async function payloadsOf(channel: string, word: string): Promise<string[]> {
  const { stdout: info } = await cluster.run(['status', '-c', channel, '--json']);
  const { height } = JSON.parse(info).channels[0];
  const words = ['follow', '-c', channel, '--from', '0', '--count', `${height}`, '--json'];
  const { stdout } = await cluster.run(words);
  const blocks = stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
  return blocks
    .flatMap(({ transactions }) => transactions)
    .map(({ payload }) => Buffer.from(payload, 'base64').toString())
    .filter((payload) => payload.startsWith(word))
    .sort();
}

const submit = (path: string, ...more: string[]) =>
  cluster.run(['submit', '-c', 'audit', '--lines', path, ...more]);

/** Kills the command with SIGKILL after its first receipt. */
async function killedInTheMiddle(path: string): Promise<void> {
  const words = ['submit', '-c', 'audit', '--lines', path, '--json', '--dir', cluster.dir];
  const child = spawn(process.execPath, [cairnProgram, ...words], {
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  const ended = new Promise((resolve) => child.once('close', resolve));
  child.stdout.once('data', () => child.kill('SIGKILL'));
  child.stdout.resume();
  await ended;
}

describe('submit --lines', () => {
  test('orders each line exactly once when it is killed and rerun', async () => {
    const content = lines(20_000, 'killed');
    const path = fileWith('killed.txt', content);
    await killedInTheMiddle(path);
    const { stdout, exitCode } = await submit(path);
    expect(exitCode).toBe(0);
    expect(stdout).toMatch(
      /^20,000 transactions ordered .*, [\d,]+ of them by an earlier attempt; 0 rejected/,
    );
    expect(await payloadsOf('audit', 'killed')).toEqual(content.toSorted());
    // Each run spends about ten seconds of CPU time comparing the repeated lines with the channel.
  }, 300_000);

  test('stops without a majority, and suggests a command that completes the run', async () => {
    const content = lines(10_000, 'paused');
    const input = `${content.join('\n')}\n`;
    // A file is compared with the channel's contents before anything is submitted, but piped input
    // is submitted immediately.
    const unasked = fileWith('unasked.txt', content);
    const piped = ['submit', '-c', 'audit', '--lines', '-', '--id-prefix', 'paused'];
    const paused = cluster.clusterJson().orderers.slice(1);
    for (const { pid } of paused) process.kill(pid!, 'SIGSTOP');
    const [unsure, cut] = await Promise.all([
      submit(unasked, ...shortTimeout),
      cluster.run([...piped, ...shortTimeout], { input }),
    ]).finally(() => {
      for (const { pid } of paused) process.kill(pid!, 'SIGCONT');
    });
    expect(unsure).toMatchObject({ exitCode: 4, stdout: '' });
    expect(unsure.stderr).toMatch(/No lines were sent, because the check for an earlier import/);
    expect(cut.exitCode).toBe(4);
    expect(cut.stdout).toMatch(/^0 transactions ordered; 0 rejected\.\n$/);
    expect(cut.stderr).toMatch(
      /8,000 lines with an unknown outcome may have been ordered; lines after/,
    );
    const command = /cairn (submit --channel audit --lines \S+ .*)\n$/.exec(cut.stderr)?.[1] ?? '';
    expect(command).toMatch(/ --id-prefix paused/);
    await settled(cluster.dir);
    const words = command.replace(/--timeout-ms \d+|--dir \S+/g, '').trim();
    const { exitCode } = await cluster.run(words.split(/ +/), { input });
    expect(exitCode).toBe(0);
    expect(await payloadsOf('audit', 'paused')).toEqual(content.toSorted());
  });

  test('orders input that can be read only once, and the rest of a file that the shell has partly read', async () => {
    const path = fileWith('begun.txt', ['begun 1', 'begun 2', 'begun 3']);
    const command = `"${process.execPath}" "${cairnProgram}" submit -c audit --dir "${cluster.dir}" --lines`;
    const inBash = (script: string) =>
      spawnSync('bash', ['-c', script], { encoding: 'utf8', timeout: 20_000 });
    expect(inBash(`${command} <(printf 'once a\nonce b\n')`).stdout).toMatch(/^2 transactions/);
    expect(await payloadsOf('audit', 'once')).toEqual(['once a', 'once b']);
    for (let run = 0; run < 2; run++) {
      const { stdout } = inBash(`{ read -r first; ${command} -; } < "${path}"`);
      expect(stdout).toMatch(/^2 transactions ordered/);
    }
    expect(await payloadsOf('audit', 'begun')).toEqual(['begun 2', 'begun 3']);
  });

  test('completes an import after a rejected line is fixed, with or without --id-prefix', async () => {
    const long = 'x'.repeat(2 ** 20);
    for (const prefix of [[], ['--id-prefix', 'edited']]) {
      const word = `edited${prefix.length}`;
      const first = await submit(
        fileWith('edited.txt', [`${word} 1`, long, `${word} 3`]),
        ...prefix,
      );
      expect(first.exitCode).toBe(1);
      expect(first.stdout).toMatch(/^2 transactions ordered .*; 1 rejected\.\n$/);
      expect(first.stderr).toMatch(/^line 2: /m);
      const all = [1, 2, 3, 4].map((number) => `${word} ${number}`);
      const path = fileWith('edited.txt', all);
      const mended = await submit(path, ...prefix);
      expect(mended.stdout).toMatch(/^4 transactions ordered .*, 2 of them by an earlier attempt/);
      expect(await payloadsOf('audit', word)).toEqual(all);
    }
    const changed = fileWith('edited.txt', ['edited2 1', 'edited2 II']);
    const conflict = await submit(changed, '--id-prefix', 'edited');
    expect(conflict.exitCode).toBe(1);
    expect(conflict.stderr).toMatch(/^line 2: .*different content/m);
  });
});

test('piping input prints a warning that a rerun would order it again, and suggests a prefix that prevents this', async () => {
  const submit = (...more: readonly string[]) =>
    cluster.run(['submit', '-c', 'mychannel', '--lines', '-', ...more], { input: 'a\nb\n' });
  const first = await submit();
  expect(first.stdout).toMatch(/^2 transactions ordered in block \d+; 0 rejected\.\n$/);
  const option =
    /creates duplicates\. .* add (--id-prefix) (\S+)\n/.exec(first.stderr)?.slice(1) ?? [];
  const again = await submit(...option);
  expect(again.stdout).toMatch(/, 2 of them by an earlier attempt; 0 rejected/);
  expect(again.stderr).not.toMatch(/creates duplicates/);
});

test('a piped record gets no receipt if it differs from the record already ordered under its id', async () => {
  const submit = (input: string, ...more: readonly string[]) =>
    cluster.run(['submit', '-c', 'mychannel', '--lines', '-', '--id-prefix', 'p', ...more], {
      input,
    });
  await submit('00123,5\na,b\n');
  const again = await submit('123,5\na;b\n');
  expect(again).toMatchObject({
    exitCode: 1,
    stdout: '0 transactions ordered; 1 rejected; 1 record skipped.\n',
  });
  expect(again.stderr).toMatch(/<123,5>, but the ledger has <00123,5>\. .*--similar skip/);
  expect((await submit('123,5\na;b\n', '--similar', 'skip')).exitCode).toBe(0);
});
