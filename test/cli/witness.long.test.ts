/** Kills `cairn witness` between its writes and its replies. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { orThrow, parseCheckpoint, type SignedCheckpoint } from '@cairn/ledger';
import { expect, onTestFinished, test } from 'vitest';
import { cairnProgram } from '../support/command.ts';
import { makeGuardedDirectory } from '../support/guarded-directory.ts';
import { startGuarded } from '../support/guarded-process.ts';
import { LOG_TOKEN, serving, startLog } from '../support/log-server.ts';
import { ModelChannel, repliesOf } from '../support/model-channel.ts';
import { until } from '../support/until.ts';

test('a killed witness resumes from its last signature, and never from an earlier one', async () => {
  const folder = makeGuardedDirectory('cairn-witness-');
  onTestFinished(() => folder.remove());
  const channel = new ModelChannel();
  channel.timeS = Math.floor(Date.now() / 1000);
  const log = await startLog(channel);
  // Each poll finds a new block, so each poll causes a write.
  log.handle = (request, response) => {
    if (request.startsWith('update')) channel.grow(1);
    serving(repliesOf(channel))(request, response);
  };
  const [genesis, token] = [join(folder.path, 'block0'), join(folder.path, 'token')];
  writeFileSync(genesis, channel.genesis);
  writeFileSync(token, LOG_TOKEN);
  const seen: SignedCheckpoint[] = [];
  const keys = new Set<string>();
  for (const round of [1, 2, 3]) {
    const outputFile = join(folder.path, `output-${round}`);
    const witness = await startGuarded({
      command: process.execPath,
      parameters: [
        ...[cairnProgram, 'witness', '--genesis', genesis, '--from', log.url, '--json'],
        ...['--token-file', token, '--data', join(folder.path, 'data')],
        ...['--port', '0', '--interval-ms', '100'],
      ],
      outputFile,
    });
    const { vkey, url } = await until(
      'the witness signs',
      () => {
        if (!witness.isRunning()) throw new Error(readFileSync(outputFile, 'utf8'));
        const lines = readFileSync(outputFile, 'utf8').split('\n').slice(0, -1);
        const events = lines.filter((line) => line.startsWith('{')).map((line) => JSON.parse(line));
        const signing = events.find(({ event }) => event === 'signing');
        return signing && { vkey: events[0].vkey, url: signing.url };
      },
      60_000,
    );
    keys.add(vkey);
    const before = seen.length;
    await until('it has signed more', async () => {
      const response = await fetch(url);
      seen.push(orThrow(parseCheckpoint(await response.text())));
      return seen.at(-1)!.size > seen[before]!.size + 2;
    });
    witness.signal(round === 3 ? 'SIGTERM' : 'SIGKILL');
    expect(await witness.ended).toBe(round === 3 ? 0 : 137);
  }
  expect(keys.size).toBe(1);
  const sizes = seen.map(({ size }) => size);
  expect(sizes).toEqual(sizes.toSorted((left, right) => left - right));
});
