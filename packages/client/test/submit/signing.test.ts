/** Tests which key files can sign transactions. A key that already has another purpose cannot. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { encodeSeed } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { temporaryFolder } from '@cairn/test/support/folder';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { signerOf } from '../../src/submit/signing.ts';
import { CHANNEL } from '../support/sample-channel.ts';
import { serveBatch, serveInfo, stage } from '../support/scripted-orderer.ts';
import { submit } from '../support/submitting.ts';

const seed = (byte: number): string => encodeSeed(new Uint8Array(32).fill(byte));

function folderWith(files: Readonly<Record<string, string>>) {
  const folder = temporaryFolder();
  for (const [name, text] of Object.entries(files)) {
    writeFileSync(join(folder, name), text, { mode: 0o600 });
  }
  return (name: string) => join(folder, name);
}

test('a login key cannot sign transactions, and the error says which keys can', () => {
  const creds = `-----BEGIN NATS USER JWT-----\nabc\n------END NATS USER JWT------\n\n-----BEGIN USER NKEY SEED-----\n${seed(3)}\n------END USER NKEY SEED------\n`;
  const path = folderWith({
    'billing.nk': `${seed(1)}\n`,
    'billing.signing.nk': `${seed(2)}\n`,
    'billing.creds': creds,
    'own.nk': `${seed(4)}\n`,
  });
  const sign = (name: string) => signerOf(path(name), nodeCrypto);
  const signing = path('billing.signing.nk');
  expect(() => sign('billing.nk')).toThrow(
    `NATS login key, which must not sign anything else. Sign with ${signing}.`,
  );
  expect(() => sign('billing.creds')).toThrow('"cairn user add" creates');
  for (const [name, byte] of [
    ['billing.signing.nk', 2],
    ['own.nk', 4],
  ] as const) {
    const { publicKey } = nodeCrypto.createSigner(new Uint8Array(32).fill(byte));
    expect(sign(name).publicKey).toEqual(publicKey);
  }
});

test('an author can be given as a user of the local cluster, as on the command line', () => {
  const path = folderWith({ 'cluster.json': '{}' });
  const folder = path('');
  mkdirSync(path('keys'));
  writeFileSync(path('keys/billing.signing.nk'), `${seed(2)}\n`, { mode: 0o600 });
  vi.stubEnv('CAIRN_DIR', folder);
  onTestFinished(() => void vi.unstubAllEnvs());
  const { publicKey } = nodeCrypto.createSigner(new Uint8Array(32).fill(2));
  expect(signerOf('billing', nodeCrypto).publicKey).toEqual(publicKey);
  expect(() => signerOf('nobody', nodeCrypto)).toThrow('Create one with "cairn user add nobody"');
});

describe('an invalid signer or signature', () => {
  const publicKey = new Uint8Array(32).fill(7);
  const signature = new Uint8Array(64).fill(9);
  const cases: readonly [string, object, string][] = [
    [
      'a promise of a signature',
      { author: { publicKey, sign: async () => signature } },
      'not a promise. Sign before you submit',
    ],
    ['text', { author: { publicKey, sign: () => 'abc' } }, '64 bytes, not a string'],
    ['half a signature', { author: { publicKey, sign: () => publicKey } }, 'not 32 bytes'],
    [
      'a KeyObject',
      { author: { publicKey: {}, sign: () => signature } },
      '32 bytes, not an object',
    ],
    [
      'authorship with half a key',
      { authorship: { author: publicKey.subarray(16), signature } },
      'Uint8Arrays of 32 and 64 bytes',
    ],
  ];

  test.each(cases)('is rejected before anything is sent: %s', async (_, options, message) => {
    const world = stage();
    serveInfo(world);
    const heard = serveBatch(world, () => 'silence');
    const outcome = submit(world, options);
    await world.time.pass(1);
    expect(outcome.error).toMatchObject({
      code: 'MALFORMED_REQUEST',
      message: expect.stringContaining(message),
    });
    expect(heard).toHaveLength(0);
  });

  test("is also rejected as the channel's default author", () => {
    const author = { publicKey: {} as Uint8Array, sign: () => signature };
    const open = () => stage().client.channel(CHANNEL, { author });
    expect(open).toThrow('32 bytes, not an object');
  });
});
