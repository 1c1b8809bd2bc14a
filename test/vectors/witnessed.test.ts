/** Verifies cosignatures that two independent witness implementations produced. */
import { verifyProof } from '@cairn/client/verification';
import {
  asHash,
  checkPolicy,
  formatProof,
  LedgerError,
  type NoteSignature,
  nobleCrypto,
  orThrow,
  parsePolicy,
  parseProof,
  toHex,
  utf8Decode,
  witnessCosignaturesOf,
} from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import { describe, expect, test } from 'vitest';
import { witnessed } from '../support/witnessed.ts';

const { genesis, policy, proof, recoveredState: state } = witnessed;
const SIGNED_AT_MS = Date.parse('2026-12-27T09:47:42Z');

test.each([
  ['Node.js', crypto],
  ['portable', nobleCrypto],
])(
  "a proof has the witnesses' time even if the voters backdate it: %s cryptography",
  (_, crypto) => {
    for (const text of [proof, witnessed.backdated]) {
      expect(verifyProof(text, { genesis, policy, crypto })).toMatchObject({
        witnessedAtMs: SIGNED_AT_MS + 1000,
        witnesses: [
          { name: 'lite.example/w', timestampMs: SIGNED_AT_MS },
          { name: 'omni.example/w', timestampMs: SIGNED_AT_MS },
        ],
      });
    }
  },
);

test('a history that a recovery rewrote passes with a trusted state, but not with the policy', () => {
  const options = { genesis, state, crypto };
  expect(utf8Decode(verifyProof(witnessed.recovered, options).payload)).toBe('pay 1');
  expect(() => verifyProof(witnessed.recovered, { ...options, policy })).toThrow(
    /no "log" line for cairn\/mychannel\/6965337f.* a recovery started a new history/,
  );
});

test('the witnesses do not replace the majority of the voters', () => {
  const parsed = orThrow(parseProof(crypto, proof));
  const signatures = parsed.checkpoint.signatures.filter(({ name }) => !/orderer[12]/.test(name));
  const text = formatProof(crypto, { ...parsed, checkpoint: { ...parsed.checkpoint, signatures } });
  expect(() => verifyProof(text, { genesis, policy, crypto })).toThrow('but 2 must sign');
});

test.each(['', null, {}, Buffer.from(policy)])(
  'a policy that is not valid text is never ignored: %#',
  (given) => {
    expect(() => verifyProof(proof, { genesis, policy: given as string, crypto })).toThrow(
      /^The policy is not valid: line 1|policy must be the text/,
    );
  },
);

describe.each(['proof', 'backdated', 'recovered'] as const)('the signatures of %s', (file) => {
  const { checkpoint } = orThrow(parseProof(crypto, witnessed[file]));
  const parsed = orThrow(parsePolicy(crypto, policy));
  const flip = (bytes: Uint8Array, bit: number) =>
    bytes.map((byte, at) => (at === bit >> 3 ? byte ^ (1 << (bit % 8)) : byte));

  test.each(parsed.witnesses)('by $name fail with one bit changed', (witness) => {
    const line = checkpoint.signatures.find(
      ({ name, signature }) => name === witness.name && signature.length === 72,
    )!;
    const signed = (each: NoteSignature, root = checkpoint.root) =>
      witnessCosignaturesOf(crypto, { ...checkpoint, root, signatures: [each] }, [witness]);
    expect(signed(line)).toHaveLength(1);
    // One bit of each byte, in rotating positions, keeps this test fast.
    for (let bit = 0; bit < 72 * 8; bit += 8) {
      const signature = flip(line.signature, bit + ((bit / 8) % 8));
      expect(signed({ ...line, signature })).toMatchObject({ code: 'BAD_COSIGNATURE' });
    }
    expect(signed({ ...line, keyId: flip(line.keyId, 0) })).toEqual([]);
    expect(signed(line, asHash(flip(checkpoint.root, 0)))).toMatchObject({
      code: 'BAD_COSIGNATURE',
    });
  });
});

test('a proof fails with one bit changed in any signature that the policy lists', () => {
  const parsed = orThrow(parseProof(crypto, proof));
  const { signatures: lines } = parsed.checkpoint;
  const failing = lines.filter((line) => {
    const signature = line.signature.map((byte, at) => (at === 20 ? byte ^ 1 : byte));
    const signatures = lines.map((each) => (each === line ? { ...line, signature } : each));
    const checkpoint = { ...parsed.checkpoint, signatures };
    return (
      checkPolicy(crypto, orThrow(parsePolicy(crypto, policy)), checkpoint) instanceof LedgerError
    );
  });
  const listed = [...policy.matchAll(/\+([0-9a-f]{8})\+/g)].map(([, id]) => id);
  expect(failing.map(({ keyId }) => toHex(keyId))).toEqual(listed);
});
