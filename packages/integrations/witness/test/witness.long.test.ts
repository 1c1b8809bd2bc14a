/** Runs `cairn witness` against a server that lags, lies, sends garbage or does not respond. */
import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { LightClient, verifyEvidence, verifyProof } from '@cairn/client/verification';
import { formatNote, proveTransaction } from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import { temporaryFolder } from '@cairn/test/support/folder';
import { type HandleLog, LOG_TOKEN, serving, startLog } from '@cairn/test/support/log-server';
import { type ModelChannel, repliesOf } from '@cairn/test/support/model-channel';
import { channelWithoutHandover } from '@cairn/test/support/recovered-channel';
import { cairn, recordingTerminal, run } from '@cairn/test/support/session';
import { until } from '@cairn/test/support/until';
import { describe, expect, onTestFinished, test } from 'vitest';
import { serveWitness } from '../src/server.ts';
import { proveWithWitness } from '../src/witnessed-proof.ts';
import { newChannel, originOf, startWitness } from './support.ts';

test('a witness reports a new key on its first start only', async () => {
  const channel = newChannel();
  const log = await startLog(channel);
  const folder = temporaryFolder();
  const started = async (data: string) => {
    const file = join(folder, 'block0');
    writeFileSync(file, channel.genesis);
    const { terminal, out } = recordingTerminal();
    const controller = new AbortController();
    const words = ['witness', '--genesis', file, '--from', log.url, '--port', '0'];
    const ended = run([...words, '--data', join(folder, data)], {
      terminal,
      signal: controller.signal,
    });
    await until('the witness has started', async () => out.length > 0);
    controller.abort();
    await ended;
    return out[0]!;
  };
  expect(await started('one')).toContain(`This is a new key`);
  expect(await started('one')).not.toContain('new');
  expect(await started('other')).toContain(`stored in ${join(folder, 'other')}.`);
});

describe('cairn witness', () => {
  test('signs consistent checkpoints, and a proof that requires its signature verifies', async () => {
    const channel = newChannel();
    const folder = temporaryFolder();
    const log = await startLog(channel);
    const witness = await startWitness(folder, channel.genesis, [log.url]);
    await witness.signed(13);
    channel.exchange([
      [1, 0],
      [4, 0],
      [5, 0],
    ]);
    channel.grow(2);
    await witness.signed(channel.size);

    const checkpoint = (await witness.checkpoint(originOf(channel)))!;
    expect(checkpoint.text).toBe(channel.checkpoint().text);
    const source = { crypto, read: channel.read, checkpoint: channel.checkpoint() };
    const handovers = channel.handovers.map(({ text }) => text);
    const proof = proveTransaction(source, channel.blocks[3]!, 0, handovers);
    const options = { genesis: channel.genesis, witnesses: [witness.vkey] };
    expect(() => verifyProof(proof, options)).toThrow();
    const [, line = ''] = formatNote({
      ...checkpoint,
      signatures: checkpoint.signatures.slice(-1),
    }).split('\n\n');
    expect(verifyProof(proof + line, options)).toMatchObject({ id: 'tx-3-a', block: 3 });
    expect(statSync(join(folder, 'witness', 'witness.nk')).mode & 0o777).toBe(0o600);
    expect(await witness.stop()).toBe(0);
  });

  test('lets a pending proof request complete as soon as it has signed the block', async () => {
    const channel = newChannel();
    const log = await startLog(channel, serving(repliesOf(channel, 3)));
    const witness = await startWitness(temporaryFolder(), channel.genesis, [log.url]);
    await witness.signed(3);
    const proveIn = (from: ModelChannel) => {
      const source = { crypto, read: from.read, checkpoint: from.checkpoint() };
      const handovers = from.handovers.map(({ text }) => text);
      return proveTransaction(source, from.blocks[10]!, 1, handovers);
    };
    const proveWith = (from: ModelChannel, timeoutMs: number) =>
      proveWithWitness({
        url: `${witness.url}/`,
        prove: async () => proveIn(from),
        fetch: async (request) => repliesOf(from)(request) as Uint8Array,
        timeoutMs,
      });
    await expect(proveWith(channel, 100)).rejects.toMatchObject({ code: 'NOT_CERTIFIED' });
    const proof = proveWith(channel, 15_000);
    log.handle = serving(repliesOf(channel, 12));
    // The new voters have not signed the witness's checkpoint.
    await witness.signed(12);
    log.handle = (_, response) => void response.destroy();
    channel.exchange([
      [4, 0],
      [5, 0],
      [6, 0],
    ]);
    const options = { genesis: channel.genesis, witnesses: [witness.vkey] };
    expect(verifyProof(await proof, options)).toMatchObject({ id: 'tx-10-b', height: 12 });
    expect(verifyProof(await proveWith(channel, 100), options).height).toBe(12);
    await expect(proveWith(newChannel('another'), 100)).rejects.toMatchObject({
      code: 'VERIFICATION_FAILED',
    });
  });

  test("cannot be impersonated by a server that only relays the voters' signatures", async () => {
    const channel = newChannel();
    channel.grow(3);
    const checkpoint = channel.checkpoint();
    const server = await serveWitness({ host: '127.0.0.1', port: 0 }, () => [
      200,
      formatNote(checkpoint),
    ]);
    onTestFinished(() => void server.close());
    const { port } = server.address() as AddressInfo;
    const source = { crypto, read: channel.read, checkpoint };
    const proof = proveWithWitness({
      url: `http://127.0.0.1:${port}`,
      prove: async () => proveTransaction(source, channel.blocks[2]!, 0, []),
      fetch: async (request) => repliesOf(channel)(request) as Uint8Array,
      timeoutMs: 100,
    });
    await expect(proof).rejects.toMatchObject({
      code: 'BAD_REPLY',
      message: expect.stringContaining('no signature of a witness'),
    });
  });

  test('keeps the evidence of a fork, and signs nothing until the evidence has been deleted', async () => {
    const [channel, other] = [newChannel(), newChannel('another')];
    other.grow(4);
    const folder = temporaryFolder();
    const log = await startLog(channel);
    const first = await startWitness(folder, channel.genesis, [log.url]);
    await first.signed(13);
    log.handle = serving(repliesOf(other));
    expect((await first.problem('FORKED')).status).toBe(503);
    expect(first.notes.join()).toContain('two histories');
    const directory = join(folder, 'witness');
    const file = readdirSync(directory).find((name) => name.endsWith('.evidence'))!;
    const evidence = readFileSync(join(directory, file), 'utf8');
    const { liars } = verifyEvidence(evidence, { genesis: channel.genesis });
    expect(liars).toHaveLength(3);
    await first.stop();

    // Neither a restart nor an honest server clears the fork.
    log.handle = serving(repliesOf(channel));
    channel.grow(1);
    const second = await startWitness(folder, channel.genesis, [log.url]);
    await second.problem('FORKED');
    expect((await second.checkpoint(originOf(channel)))?.size).toBe(13);
    rmSync(join(directory, file));
    await second.signed(14);
    expect(second.vkey).toBe(first.vkey);
  });

  test('refuses to sign a smaller, invalid or stale checkpoint, and keeps running', async () => {
    const channel = newChannel();
    const log = await startLog(channel);
    const witness = await startWitness(temporaryFolder(), channel.genesis, [log.url]);
    await witness.signed(13);
    const { origin } = channel.checkpoint();
    const bad: readonly (readonly [code: string, handle: HandleLog])[] = [
      ['STALE', serving(repliesOf(channel, 7))],
      ['VERIFICATION_FAILED', (_, response) => void response.end('nonsense')],
      ['BAD_REPLY', (_, response) => void response.writeHead(302, { Location: '/' }).end()],
      ['NO_ANSWER', () => {}],
      ['BAD_REPLY', (_, response) => void response.end(Buffer.alloc(17 * 1024 * 1024, 'a'))],
      ['NO_ANSWER', (_, response) => void response.destroy()],
    ];
    for (const [code, handle] of bad) {
      log.handle = handle;
      await witness.problem(code);
      expect((await witness.checkpoint(origin))?.size).toBe(13);
    }
    channel.grow(2);
    log.handle = serving(repliesOf(channel));
    await witness.signed(15);
  });

  test('can start after a recovery if an administrator provides a trusted state or a checkpoint', async () => {
    const { channel, silent, state } = await channelWithoutHandover();
    const log = await startLog(channel);
    log.handle = serving(silent);
    const folder = temporaryFolder();
    const lost = await startWitness(folder, channel.genesis, [log.url]);
    await lost.problem('PIN_NEEDED');
    for (const given of [state, channel.checkpoint().text]) {
      const own = temporaryFolder();
      writeFileSync(join(own, 'given'), given);
      const more = ['--checkpoint', join(own, 'given')];
      const witness = await startWitness(own, channel.genesis, [log.url], more);
      await witness.signed(channel.size);
    }
  });

  test('starts from a trusted state if the voters have changed since block 0', async () => {
    const channel = newChannel();
    const log = await startLog(channel);
    const before = new LightClient({
      genesis: channel.genesis,
      fetch: async (request) => Buffer.from(repliesOf(channel)(request) ?? ''),
    });
    await before.update();
    channel.exchange([
      [1, 0],
      [2, 0],
      [4, 0],
    ]);
    const lost = await startWitness(temporaryFolder(), channel.genesis, [log.url]);
    await lost.problem('PIN_NEEDED');
    expect(lost.notes.join()).toContain('--state FILE');
    expect(await lost.checkpoint(originOf(channel))).toBeNull();
    const folder = temporaryFolder();
    writeFileSync(join(folder, 'state'), before.state);
    const more = ['--state', join(folder, 'state')];
    const witness = await startWitness(folder, channel.genesis, [log.url], more);
    await witness.signed(channel.size);
  });

  test('reads a renewed token without a restart', async () => {
    const channel = newChannel();
    const folder = temporaryFolder();
    const log = await startLog(channel);
    const witness = await startWitness(folder, channel.genesis, [log.url]);
    await witness.signed(13);
    writeFileSync(join(folder, 'token'), 'one that was removed');
    await witness.problem('BAD_REPLY');
    writeFileSync(join(folder, 'token'), LOG_TOKEN);
    await witness.signed(13);
  });

  test('tries the next server if one does not respond', async () => {
    const channel = newChannel();
    const [dead, log] = [await startLog(channel), await startLog(channel)];
    dead.handle = (_, response) => void response.destroy();
    const witness = await startWitness(temporaryFolder(), channel.genesis, [dead.url, log.url]);
    await witness.signed(13);
  });

  test('signs nothing if another process signs with its key', async () => {
    const channel = newChannel();
    const folder = temporaryFolder();
    const log = await startLog(channel);
    const first = await startWitness(folder, channel.genesis, [log.url]);
    await first.signed(13);
    const second = await startWitness(folder, channel.genesis, [log.url]);
    await second.signed(13);
    channel.grow(1);
    await until('one of them stops', async () => {
      const codes = [await first.health(), await second.health()];
      return codes.some(({ channel: { problem } }) => problem?.code === 'REFUSED') ? true : null;
    });
  });

  test('rejects a damaged state and invalid options with a short message', async () => {
    const channel = newChannel();
    const folder = temporaryFolder();
    const log = await startLog(channel);
    const witness = await startWitness(folder, channel.genesis, [log.url]);
    await witness.signed(13);
    await witness.stop();
    const directory = join(folder, 'witness');
    const base = ['witness', '--genesis', join(folder, 'block0'), '--from', log.url, '--port', '0'];
    const renamed = await cairn([...base, '--data', directory, '--name', 'another']);
    expect(renamed).toMatchObject({ exitCode: 2, notes: expect.stringContaining('is called') });
    const state = readdirSync(directory).find((name) => name.endsWith('.json'))!;
    writeFileSync(join(directory, state), readFileSync(join(directory, state)).subarray(0, 99));
    const damaged = await cairn([...base, '--data', directory]);
    expect(damaged).toMatchObject({ exitCode: 5, notes: expect.stringContaining('is truncated') });
    for (const file of ['witness.vkey', state]) {
      rmSync(join(directory, file));
      expect((await cairn([...base, '--data', directory])).notes).toContain(`${file} is missing`);
    }
    const unusable = join(folder, 'new');
    const named = await cairn([...base, '--data', unusable, '--name', 'cairn/orderer1']);
    expect(named).toMatchObject({ exitCode: 2, notes: expect.stringContaining('--name') });
    expect(existsSync(unusable)).toBe(false);
    const wrong = await cairn(['witness', '--genesis', 'x', '--from', 'ftp://x']);
    expect(wrong).toMatchObject({ exitCode: 2, notes: expect.stringContaining('http') });
  });
});
