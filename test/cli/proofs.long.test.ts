/**
 * Verifies Cairn's proofs with the sigstore package and with the programs in the manual.
 * `test/vectors` covers invalid proofs.
 */
import { createPublicKey } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import {
  concatBytes,
  formatNote,
  fromHex,
  keyIdOf,
  orThrow,
  parseProof,
  proveTransaction,
  signatureTypes,
  votersOf,
} from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type GuardedDirectory, makeGuardedDirectory } from '../support/guarded-directory.ts';
import { ModelChannel, signerOfNode } from '../support/model-channel.ts';
import { exampleAt, hasGo, hasPython, runGo, runPython } from './other-languages.ts';

if (!hasGo) process.stderr.write('SKIPPED: the verifier in Go needs golang-go\n');
if (!hasPython) process.stderr.write('SKIPPED: the verifier in Python needs python3-nacl\n');

const channel = new ModelChannel();
channel.grow(20);
channel.exchange([
  [3, 0],
  [4, 0],
  [5, 0],
]);
channel.grow(20);
const block = channel.blocks[17]!;
const text = proveTransaction(
  { crypto, read: channel.read, checkpoint: channel.checkpoint() },
  block,
  1,
  channel.handovers.map((handover) => handover.text),
);
const { number, inclusion, checkpoint } = orThrow(parseProof(crypto, text));

describe('a proof is verified by', () => {
  let directory: GuardedDirectory;
  const save = (name: string, content: string | Uint8Array): string => {
    const path = join(directory.path, name);
    writeFileSync(path, content);
    return path;
  };
  beforeAll(() => {
    directory = makeGuardedDirectory('cairn-proofs-');
  });
  afterAll(() => directory?.remove());

  test('the sigstore package', () => {
    // The package does not export its tree and checkpoint functions.
    const require = createRequire(import.meta.url);
    const { verifyCheckpoint } = require('@sigstore/verify/dist/tlog/checkpoint.js');
    const { verifyMerkleInclusion } = require('@sigstore/verify/dist/tlog/merkle.js');
    const { origin: name, signatures } = checkpoint;
    const { publicKey } = signerOfNode(votersOf(channel.config)[0]!);
    const der = concatBytes(fromHex('302a300506032b6570032100'), publicKey);
    const log = {
      logID: Buffer.from(keyIdOf(crypto, { name, type: signatureTypes.log, publicKey })),
      baseURL: name,
      publicKey: createPublicKey({ key: Buffer.from(der), format: 'der', type: 'spki' }),
    };
    const entryOf = (body: Uint8Array) => ({
      canonicalizedBody: Buffer.from(body),
      inclusionProof: {
        logIndex: String(number),
        hashes: inclusion.map((hash) => Buffer.from(hash)),
        checkpoint: { envelope: formatNote({ text: checkpoint.text, signatures }) },
      },
    });
    const found = verifyCheckpoint(entryOf(block.hash), [log]);
    expect(Number(found.logSize)).toBe(channel.size);
    verifyMerkleInclusion(entryOf(block.hash), found);
    expect(() => verifyMerkleInclusion(entryOf(channel.blocks[18]!.hash), found)).toThrow();
  });

  const languages = [
    ['Python', hasPython, (paths: string[]) => runPython('proof.py', paths)],
    ['Go', hasGo, (paths: string[]) => runGo(['run', exampleAt('proof.go'), ...paths])],
  ] as const;
  test.for(languages)(
    'a program in %s, however the file was saved',
    async ([, isInstalled, start], { skip }) => {
      skip(!isInstalled);
      const fromWindows = `\ufeff${text.replaceAll('\n', ' \r\n')}\r\n`;
      const voters = 'orderer3, orderer4, orderer5';
      for (const saved of [text, fromWindows, Buffer.from(fromWindows, 'utf16le')]) {
        const { stdout } = await start([
          save('one.tlog-proof', saved),
          save('genesis', channel.genesis),
        ]);
        expect(stdout).toContain('tx-17-b is transaction 1 of block 17 of mychannel.\n');
        expect(stdout).toContain(`signed by   ${voters}\n`);
      }
    },
  );
});
