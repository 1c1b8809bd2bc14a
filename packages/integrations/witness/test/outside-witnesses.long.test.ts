/** Runs `cairn witness --policy` against outside witnesses that work, hang, lie or are down. */
import { existsSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { LightClient } from '@cairn/client/verification';
import {
  checkPolicy,
  LedgerError,
  orThrow,
  parsePolicy,
  type SignedCheckpoint,
} from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import { temporaryFolder } from '@cairn/test/support/folder';
import { serving, startLog } from '@cairn/test/support/log-server';
import { type Misbehave, policyOf, startThreeWitnesses } from '@cairn/test/support/mock-witness';
import { firstVoters, ModelChannel, repliesOf } from '@cairn/test/support/model-channel';
import { cairn } from '@cairn/test/support/session';
import { until } from '@cairn/test/support/until';
import { expect, test } from 'vitest';
import { historyHashOf } from '../src/witnessed-channel.ts';
import { proveWithWitness } from '../src/witnessed-proof.ts';
import { newChannel, originOf, startWitness } from './support.ts';

/** Registers a channel with three witnesses, and writes a policy that requires two. */
async function register(channel = newChannel(), folder = temporaryFolder()) {
  const save = (name: string, content: string | Uint8Array): string => {
    writeFileSync(join(folder, name), content);
    return join(folder, name);
  };
  const { channel: name } = channel.config;
  const [genesis, logKey] = [save(`${name}.genesis`, channel.genesis), join(folder, 'log.nk')];
  const base = ['witness', '--dir', folder, '--genesis', genesis, '--log-key', logKey];
  const registration = async (...more: string[]) =>
    JSON.parse((await cairn([...base, '--registration', '--json', ...more])).out);
  const { vkey } = (await registration()).logs[0];
  const witnesses = await startThreeWitnesses(vkey);
  const policy = policyOf(vkey, witnesses);
  const policyFile = save(`${name}.policy`, policy);
  const log = await startLog(channel);
  const options = ['--log-key', logKey, '--policy', policyFile];
  const start = (...more: string[]) =>
    startWitness(folder, channel.genesis, [log.url], [...options, ...more]);
  const files = { folder, genesis, logKey, policyFile };
  return { ...files, channel, vkey, witnesses, policy, log, base, save, registration, start };
}

const meets = (policy: string, checkpoint: SignedCheckpoint | null): boolean =>
  checkpoint !== null &&
  !(checkPolicy(crypto, orThrow(parsePolicy(crypto, policy)), checkpoint) instanceof LedgerError);

const fetchOf = (channel: ModelChannel) => async (request: string) => {
  const response = repliesOf(channel)(request);
  return response === null ? null : Buffer.from(response);
};

async function trustedStateOf(channel: ModelChannel): Promise<string> {
  const { genesis } = channel;
  const checkpoint = channel.checkpoint().text;
  const light = new LightClient({ genesis, checkpoint, fetch: fetchOf(channel) });
  await light.update();
  return light.state;
}

const down: Misbehave = (response) => void response.destroy();

test('--registration creates the log key once, and prints what a witness needs', async () => {
  const { channel, base, logKey, vkey, registration } = await register();
  expect(statSync(logKey).mode & 0o777).toBe(0o600);
  const origin = originOf(channel);
  expect(await registration()).toEqual({
    isNew: false,
    logs: [{ origin, vkey, requestsPerDay: 8_640 }],
  });
  expect((await registration('--interval-ms', '60000')).logs[0].requestsPerDay).toBe(1_440);
  rmSync(logKey);
  const { out, notes } = await cairn([...base, '--registration']);
  expect(out).toContain(`vkey              ${origin}+`);
  expect(out).not.toContain(vkey);
  expect(notes).toContain('Back it up');
});

test('key rotation and restarts need no new registration', async () => {
  const { channel, witnesses, policy, start } = await register();
  const first = await start();
  await first.signed(13);
  channel.exchange([[1, 1], ...firstVoters.slice(1)]);
  await first.signed(channel.size);
  await first.stop();
  channel.grow(300);
  const second = await start();
  await second.signed(channel.size);
  await until('all three have cosigned', async () =>
    meets(policy.replace('outside 2', 'outside 3'), await second.checkpoint(originOf(channel))),
  );
  expect((await second.health()).channel.witnesses).toEqual(
    witnesses.map(({ name, url }) => {
      return { name: name[0], url, size: channel.size, timeMs: expect.any(Number), problem: null };
    }),
  );
  const { signatures } = (await second.checkpoint(originOf(channel)))!;
  expect(signatures.filter(({ name }) => /^cairn\/orderer/.test(name))).toHaveLength(3);
  expect(signatures.filter(({ name }) => name === 'a.example/w')).toHaveLength(1);
  for (const { body, headers } of witnesses.flatMap(({ requests }) => requests)) {
    expect(body.match(/^— \S+/gm)).toEqual([`— ${originOf(channel)}`]);
    expect(headers).not.toHaveProperty('authorization');
  }
});

test.each<[string, Misbehave]>([
  ['hangs', () => {}],
  ['is down', down],
  ['lies about its size', (response) => void response.writeHead(409).end('99999\n')],
  ['lies about its history', (response) => void response.writeHead(422).end()],
  [
    'forges its cosignature',
    (response, honest) => void response.end(honest()[1]?.replace(/.{8}==\n$/, 'AAAAAAAA==\n')),
  ],
])('a witness that %s delays no checkpoint beyond the next poll', async (_, misbehave) => {
  const { channel, witnesses, policy, log, start } = await register();
  witnesses[0].misbehave = misbehave;
  // Waiting for the faulty witness would outlast the test.
  const witness = await start('--timeout-ms', '600000');
  await witness.signed(13);
  // Each poll finds a new block, and records whether the previous poll's block is being served.
  const served: boolean[] = [];
  log.handle = async (request, response) => {
    if (request.startsWith('update') && served.length < 5) {
      const checkpoint = await witness.checkpoint(originOf(channel));
      served.push(checkpoint?.size === channel.size && meets(policy, checkpoint));
      channel.grow(1);
    }
    serving(repliesOf(channel))(request, response);
  };
  await witness.signed(18);
  expect(served).toEqual([true, true, true, true, true]);
  expect(await witness.stop()).toBe(0);
});

test('without a quorum, the previous checkpoint is served, also after a restart', async () => {
  const { channel, witnesses, policy, save, start } = await register();
  const [a, b] = witnesses;
  a.misbehave = down;
  const first = await start();
  await first.signed(13);
  await until('a has failed', () => first.notes.join().includes('Witness a at'));
  b.misbehave = (response) => void response.writeHead(404).end();
  channel.grow(1);
  const { status, channel: health } = await first.problem('NOT_WITNESSED');
  expect([status, health.height]).toEqual([503, 13]);
  expect(health.witnesses).toMatchObject([
    { size: null, problem: { code: 'NO_ANSWER' } },
    { size: 13, problem: { code: 'NOT_REGISTERED' } },
    { size: 14, problem: null },
  ]);
  expect(first.notes.filter((note) => note.includes('Witness a at'))).toHaveLength(1);
  expect(first.notes.join()).toContain('no cosignature from a, b');
  expect(first.out.map((line) => JSON.parse(line))).toContainEqual(
    expect.objectContaining({ event: 'witnessProblem', witness: 'b', code: 'NOT_REGISTERED' }),
  );
  await first.stop();

  const second = await start();
  await second.problem('NOT_WITNESSED');
  const saved = await second.checkpoint(originOf(channel));
  expect([saved?.size, meets(policy, saved)]).toEqual([13, true]);
  const prove = (timeoutMs: number) =>
    proveWithWitness({
      url: second.url,
      prove: async () => repliesOf(channel)('proof 13 0') as string,
      fetch: fetchOf(channel),
      timeoutMs,
    });
  await expect(prove(0)).rejects.toMatchObject({
    code: 'NOT_CERTIFIED',
    message: expect.stringContaining(`${second.url}/healthz`),
  });
  b.misbehave = null;
  expect(await prove(15_000)).toContain('— b.example/w ');
  expect(second.notes.join()).toContain('Witness b is cosigning again');
  await second.stop();

  save('mychannel.policy', policy.replace('outside 2', 'outside 3'));
  expect(await (await start()).checkpoint(originOf(channel))).toBeNull();
});

test('a checkpoint that cannot be saved is not served, and a damaged one is replaced', async () => {
  const { channel, folder, start } = await register();
  const witness = await start();
  await witness.signed(13);
  await witness.stop();
  const name = `mychannel-${channel.channelId}-${historyHashOf(originOf(channel))}.cosigned`;
  const file = join(folder, 'witness', name);
  writeFileSync(file, Buffer.alloc(100));
  const restarted = await start();
  await restarted.signed(13);
  expect(restarted.notes.join()).toContain(`${file} is not served`);
  await until(
    'all three are saved',
    () => readFileSync(file, 'utf8').match(/\.example/g)?.length === 3,
  );
  rmSync(file);
  mkdirSync(join(file, 'obstacle'), { recursive: true });
  channel.grow(1);
  await until('the failure is reported', async () => (await restarted.health()).status === 503);
  expect((await restarted.checkpoint(originOf(channel)))?.size).toBe(13);
  rmSync(file, { recursive: true });
  await restarted.signed(14);
});

test.each([
  [true, 13],
  [false, 10],
  [false, 5],
])('after a recovery, reports %s for extending 13 blocks from %i', async (isExtended, kept) => {
  const { channel, folder, genesis, logKey, policyFile, witnesses, log, save, ...rest } =
    await register();
  const other = new ModelChannel(firstVoters, 'other');
  other.timeS = channel.timeS;
  const second = await register(other, folder);
  const otherLog = await startLog(other);
  const startBoth = (...more: string[]) =>
    startWitness(
      folder,
      [genesis, second.genesis],
      [log.url, otherLog.url],
      ['--log-key', logKey, '--policy', `${policyFile},${second.policyFile}`, ...more],
    );
  const before = await startBoth();
  await before.signed(13);
  const otherCheckpoint = await until('the other channel', () =>
    before.checkpoint(originOf(other)),
  );
  for (const each of second.witnesses) each.misbehave = down;

  const recovered = new ModelChannel();
  recovered.timeS = channel.timeS;
  recovered.grow(kept - 1);
  recovered.recover(1);
  if (kept > 5) recovered.grow(5, 'after the recovery');
  log.handle = serving(repliesOf(recovered));
  await until('the recovery is noticed', async () => (await before.health()).status === 503);
  await before.stop();

  const state = ['--state', save('state', await trustedStateOf(recovered))];
  const [{ origin, vkey }] = (await rest.registration(...state)).logs;
  expect(origin).toBe(originOf(recovered));
  for (const witness of witnesses) witness.register(vkey);
  save('mychannel.policy', policyOf(vkey, witnesses));
  const words = [...rest.base, '--policy', policyFile, '--from', log.url, '--port', '0'];
  const stateless = await cairn([...words, '--data', join(folder, 'witness')]);
  expect(stateless).toMatchObject({ exitCode: 2, notes: expect.stringContaining('--state') });

  for (const more of [state, []]) {
    const after = await startBoth(...more);
    const health = await until('the new origin is witnessed', async () => {
      const { channel: found } = await after.health();
      return found.problem === null && found;
    });
    expect(health.previousOrigins).toEqual([{ origin: originOf(channel), size: 13, isExtended }]);
    expect(after.notes.join()).toContain(isExtended ? 'history extends' : 'does not extend');
    expect(meets(rest.policy, await after.checkpoint(originOf(channel)))).toBe(true);
    expect((await after.checkpoint(originOf(other)))?.text).toBe(otherCheckpoint.text);
    const current = (await after.checkpoint(origin))!;
    expect([meets(policyOf(vkey, witnesses), current), meets(rest.policy, current)]).toEqual([
      true,
      false,
    ]);
    // The witness's own key must not vouch for a second history of the channel.
    expect(after.vkey).toBe(before.vkey);
    expect(current.signatures.map(({ name }) => name)).not.toContain(after.vkey.split('+')[0]);
    await after.stop();
  }
});

test('rejects options and policies that cannot work', async () => {
  const { folder, genesis, logKey, policy, policyFile, vkey, witnesses, log, save } =
    await register();
  const missing = join(folder, 'missing.nk');
  const edited = (name: string, from: string, to: string) => [
    ...['--log-key', logKey, '--policy', save(name, policy.replace(from, to))],
  ];
  const cases: readonly (readonly [words: readonly string[], message: string])[] = [
    [['--policy', policyFile], 'both --log-key and --policy'],
    [['--log-key', logKey], 'both --log-key and --policy'],
    [['--log-key', missing, '--policy', policyFile], 'Restore it from a backup'],
    [['--log-key', join(folder, 'data', 'log.nk'), '--policy', policyFile], 'inside --data'],
    [['--log-key', logKey, '--policy', `${policyFile},${policyFile}`], 'one file for each'],
    [edited('no-log', `log ${vkey}\n`, ''), `does not have the line "log ${vkey}"`],
    [edited('no-url', witnesses[1].url, ''), 'line 3: the witness b needs an http'],
    [edited('login', '//127', '//user:secret@127'), 'line 2: the witness a needs an http'],
    [edited('typo', 'quorum outside', 'quorum inside'), 'line 6'],
  ];
  const base = ['witness', '--dir', folder, '--genesis', genesis];
  const serves = ['--from', log.url, '--data', join(folder, 'data'), '--port', '0'];
  for (const [words, message] of cases) {
    const result = await cairn([...base, ...serves, ...words]);
    expect(result).toMatchObject({ exitCode: 2, notes: expect.stringContaining(message) });
  }
  expect((await cairn([...base, '--registration'])).notes).toContain('requires --log-key');
  expect(existsSync(missing)).toBe(false);
  expect(witnesses.flatMap(({ requests }) => requests)).toEqual([]);
});
