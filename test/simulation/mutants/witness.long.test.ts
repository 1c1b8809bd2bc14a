/** After a failed write, a witness must keep serving its previous signature. */
import fs, { rmSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { LightClient } from '@cairn/client/verification';
import { utf8 } from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import { expect, onTestFinished, test, vi } from 'vitest';
import { checkout } from '../../docs/checkout.ts';
import { makeGuardedDirectory } from '../../support/guarded-directory.ts';
import { ModelChannel, repliesOf, signerOf } from '../../support/model-channel.ts';
import { builtFile, compiled } from './mutant.ts';
import { witnessMutants } from './witness-mutants.ts';

interface Witness {
  readonly signed: { readonly size: number } | null;
  update(): Promise<unknown>;
}

interface WitnessModule {
  readonly WitnessedChannel: { open(options: object): Promise<Witness> };
}

const [mutant] = witnessMutants;
const built = join(checkout, builtFile(mutant!));

/** Returns the tree size that the witness serves after it fails to store a larger one. */
async function servedAfterFailure(file: string): Promise<number | undefined> {
  const { WitnessedChannel } = (await import(pathToFileURL(file).href)) as WitnessModule;
  const directory = makeGuardedDirectory('cairn-witness-');
  onTestFinished(() => directory.remove());
  const channel = new ModelChannel();
  channel.grow(3);
  const fetch = async (request: string): Promise<Uint8Array | null> => {
    const reply = repliesOf(channel)(request);
    return typeof reply === 'string' ? utf8(reply) : reply;
  };
  const now = (): number => channel.timeS * 1_000;
  const { genesis, channelId } = channel;
  const witness = await WitnessedChannel.open({
    channel: 'mychannel',
    channelId,
    directory: directory.path,
    now,
    key: { name: 'witness.example', signer: signerOf(9), vkey: '' },
    openLight: () => new LightClient({ genesis, fetch, now, crypto }),
  });
  await witness.update();
  expect(witness.signed?.size).toBe(4);
  channel.grow(1);
  const rename = vi.spyOn(fs, 'renameSync').mockImplementation(() => {
    throw Object.assign(new Error('input/output error'), { code: 'EIO' });
  });
  syncBuiltinESMExports();
  onTestFinished(() => {
    rename.mockRestore();
    syncBuiltinESMExports();
  });
  await expect(witness.update()).rejects.toThrow('input/output error');
  return witness.signed?.size;
}

test('a witness never serves a signature that is not on its disk', async () => {
  expect(await servedAfterFailure(built)).toBe(4);
});

test(`the mutant "${mutant!.name}" is killed`, async () => {
  const changed = built.replace(/\.js$/, `.mutant-${process.pid}.js`);
  onTestFinished(() => rmSync(changed, { force: true }));
  writeFileSync(changed, compiled(mutant!));
  expect(await servedAfterFailure(changed)).toBe(5);
});
