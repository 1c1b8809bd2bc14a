/** Transaction proofs verify from block 0 alone, and are rejected after any modification. */
import {
  asHash,
  checkProof,
  cosign,
  encodeBodyTransaction,
  encodeKey,
  formatNoteKey,
  formatPolicy,
  formatProof,
  noteSignatureOf,
  orThrow,
  type ParsedProof,
  parseProof,
  parseTxId,
  proveConfig,
  proveHeader,
  proveTransaction,
  signatureTypes,
  signTransaction,
  toHex,
  transactionAt,
  trustGenesis,
  utf8,
  type VerifiedProof,
} from '@cairn/ledger';
import {
  firstVoters,
  ModelChannel,
  signerOf,
  signerOfNode,
  type Voter,
} from '@cairn/test/support/model-channel';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { expectReturned } from '../expect-code.ts';
import { crypto } from '../sample.ts';

const channel = new ModelChannel();
channel.grow(299);
const { genesis } = channel;
const checkpoint = channel.checkpoint();
const block = channel.blocks[217]!;
const text = proveTransaction({ crypto, read: channel.read, checkpoint }, block, 1, []);
const options = { crypto, genesis };

const valid = (result: ReturnType<typeof checkProof>): VerifiedProof => orThrow(result);

/** Returns the proof with some parts replaced, and with a valid checksum. */
function changed(change: (proof: ParsedProof) => Partial<ParsedProof>): string {
  const proof = orThrow(parseProof(crypto, text));
  return formatProof(crypto, { ...proof, ...change(proof) });
}

const withContent = (fields: object): string =>
  changed(({ content }) => ({ content: { ...content, ...fields } as ParsedProof['content'] }));

describe('a transaction proof', () => {
  test('verifies from block 0 alone', () => {
    const { id, payload } = transactionAt(block.body, 1);
    expect(valid(checkProof(text, options))).toEqual({
      channel: 'mychannel',
      channelId: toHex(channel.blocks[0]!.hash),
      id,
      block: 217,
      index: 1,
      blockHash: toHex(block.hash),
      timestampMs: block.header.timestampMs,
      existedAtMs: (channel.timeS + 1) * 1000,
      payload,
      author: null,
      height: 300,
      voters: [1, 2, 3].map((each) => ({
        name: `cairn/orderer${each}`,
        timestampMs: channel.timeS * 1000,
      })),
      witnesses: [],
      witnessedAtMs: null,
      restsOn: { keys: 2, voters: 3, block: 0 },
    });
  });

  test.each([
    ['Windows line ends', text.replaceAll('\n', '\r\n')],
    ['a byte order mark', `\ufeff${text}`],
    ['no last line end', text.trimEnd()],
    ['spaces around it', `\n\n${text.replaceAll('\n', ' \n')}\n \n`],
  ])('still verifies if it was saved with %s', (_, saved) => {
    expect(valid(checkProof(saved, options)).block).toBe(217);
  });

  test('is rejected with an error that identifies which step of the proof is invalid', () => {
    const other = channel.blocks[218]!;
    const header = other.bytes.slice(0, 142);
    const foreign = new ModelChannel([[4, 0]]);
    const { id, payload } = transactionAt(block.body, 0);
    const broken: [string, RegExp][] = [
      [withContent({ position: 0 }), /transaction is not in block 217/],
      [withContent({ header }), /transaction is not in block 218/],
      [changed(() => ({ number: other.header.number })), /specifies block 218/],
      [changed(() => ({ inclusion: [] })), /covers a different block 217/],
      [changed(() => ({ checkpoint: foreign.checkpoint() })), /covers a different block 217/],
      [withContent({ transaction: null }), /omits the transaction/],
    ];
    for (const [proof, message] of broken) {
      const result = checkProof(proof, options);
      expectReturned(result, 'FALSE_PROOF');
      expect(String(result)).toMatch(message);
    }
    expectReturned(checkProof(text, { crypto, genesis: foreign.genesis }), 'FALSE_PROOF');
    const given = { id, payload };
    expectReturned(checkProof(text, { ...options, transaction: given }), 'FALSE_PROOF');
    expectReturned(checkProof(text, { crypto, genesis: block.bytes }), 'CONFIG_FIELD');
  });

  test('cannot be replaced by a header proof or a config proof', () => {
    const source = { crypto, read: channel.read, checkpoint };
    expectReturned(checkProof(proveHeader(source, block), options), 'FALSE_PROOF');
    expectReturned(checkProof(proveConfig(source, channel.blocks[0]!), options), 'FALSE_PROOF');
  });

  test('can omit the transaction, and then verifies only with the right transaction', () => {
    const short = withContent({ transaction: null });
    const [other, transaction] = [transactionAt(block.body, 0), transactionAt(block.body, 1)];
    expect(valid(checkProof(short, { ...options, transaction })).id).toBe(transaction.id);
    expectReturned(checkProof(short, { ...options, transaction: other }), 'FALSE_PROOF');
  });

  test('needs a majority of the voters, or as many as the reader requires', () => {
    const by = (...ids: number[]) =>
      changed(() => ({
        checkpoint: channel.checkpoint({ by: ids.map((id) => channel.config.nodes[id - 1]!) }),
      }));
    expect(valid(checkProof(by(1, 3), options)).voters).toHaveLength(2);
    expectReturned(checkProof(by(2), options), 'TOO_FEW_SIGNATURES');
    expectReturned(checkProof(by(2), { ...options, signatures: 1 }), 'TOO_FEW_SIGNATURES');
    expectReturned(checkProof(by(1, 3), { ...options, signatures: 3 }), 'TOO_FEW_SIGNATURES');
    expect(valid(checkProof(by(1, 2, 3), { ...options, signatures: 3 })).voters).toHaveLength(3);
  });

  test('needs the witnesses that the reader lists, and ignores others', () => {
    const name = 'witness.example/w1';
    const signer = signerOf(9);
    const type = signatureTypes.cosignature;
    const key = formatNoteKey(crypto, { name, type, publicKey: signer.publicKey });
    const line = noteSignatureOf(crypto, cosign(signer, name, checkpoint, channel.timeS + 5));
    const seen = changed(() => ({
      checkpoint: { ...checkpoint, signatures: [...checkpoint.signatures, line] },
    }));
    const witnesses = [{ name, timestampMs: (channel.timeS + 5) * 1000 }];
    expect(valid(checkProof(seen, { ...options, witnesses: [key] })).witnesses).toEqual(witnesses);
    expect(valid(checkProof(seen, options)).witnesses).toEqual([]);
    expectReturned(checkProof(text, { ...options, witnesses: [key] }), 'TOO_FEW_SIGNATURES');
    expectReturned(checkProof(text, { ...options, witnesses: ['w1'] }), 'BAD_KEY');
    const log = formatNoteKey(crypto, { name, type: 1, publicKey: signer.publicKey });
    expectReturned(checkProof(seen, { ...options, witnesses: [log] }), 'BAD_KEY');
  });

  test('needs signatures from both witnesses if two of them share a name or a key', () => {
    const [honest, liar] = [signerOf(8), signerOf(9)];
    const keyAs = (name: string, { publicKey }: typeof honest) =>
      formatNoteKey(crypto, { name, type: signatureTypes.cosignature, publicKey });
    const lineOf = (name: string, signer: typeof honest) =>
      noteSignatureOf(crypto, cosign(signer, name, checkpoint, channel.timeS));
    const validate = (lines: ReturnType<typeof lineOf>[], witnesses: readonly string[]) => {
      const signatures = [...checkpoint.signatures, ...lines];
      const proof = changed(() => ({ checkpoint: { ...checkpoint, signatures } }));
      return checkProof(proof, { ...options, witnesses });
    };
    const both = [keyAs('a.example/w', honest), keyAs('a.example/w', liar)];
    expectReturned(validate([lineOf('a.example/w', liar)], both), 'TOO_FEW_SIGNATURES');
    const lines = [lineOf('a.example/w', honest), lineOf('a.example/w', liar)];
    expect(valid(validate(lines, both)).witnesses).toHaveLength(2);
    const oneKey = [keyAs('a.example/w', liar), keyAs('b.example/w', liar)];
    expectReturned(validate([lineOf('a.example/w', liar)], oneKey), 'TOO_FEW_SIGNATURES');
  });

  describe('with voters and outside witnesses', () => {
    const type = signatureTypes.cosignature;
    const signers = { early: [8, 100], late: [9, 200], disguised: [1, 50] } as const;
    const keyOf = (name: keyof typeof signers) =>
      formatNoteKey(crypto, { name, type, publicKey: signerOf(signers[name][0]).publicKey });
    const lines = Object.entries(signers).map(([name, [id, timeS]]) =>
      noteSignatureOf(crypto, cosign(signerOf(id), name, checkpoint, timeS)),
    );
    const proof = changed(() => ({
      checkpoint: { ...checkpoint, signatures: [...checkpoint.signatures, ...lines] },
    }));
    const ofVoters = formatPolicy(crypto, orThrow(trustGenesis(crypto, options.genesis)));
    const policyOf = (rule: string) =>
      ofVoters.replace(
        'quorum voters',
        `witness early ${keyOf('early')}\nwitness late ${keyOf('late')}\ngroup g ${rule}\nquorum g`,
      );

    test.each([
      ['all voters', null],
      ['any voters early', null],
      ['2 voters early late', 101_000],
      ['all voters late', 201_000],
      ['any early late', 101_000],
    ])('takes the time of the group "%s" only from outside witnesses', (rule, witnessedAtMs) => {
      expect(valid(checkProof(proof, { ...options, policy: policyOf(rule) }))).toMatchObject({
        witnessedAtMs,
        witnesses: [{ name: 'early' }, { name: 'late' }],
      });
    });

    test('does not present a voter under another name as a witness', () => {
      const found = valid(checkProof(proof, { ...options, witnesses: [keyOf('disguised')] }));
      expect(found).toMatchObject({ witnessedAtMs: null, witnesses: [] });
    });

    test('has the latest time of the policy and the listed witnesses', () => {
      const both = { witnesses: [keyOf('late')], policy: policyOf('any early') };
      expect(valid(checkProof(proof, { ...options, ...both }))).toMatchObject({
        witnessedAtMs: 201_000,
        witnesses: [{ name: 'late' }, { name: 'early' }],
      });
    });
  });

  test('is rejected with an explanation if a witness has an ML-DSA-44 key', () => {
    const publicKey = new Uint8Array(1_312).fill(7);
    const witnesses = [formatNoteKey(crypto, { name: 'w.example', type: 6, publicKey })];
    const rejection = checkProof(text, { ...options, witnesses });
    expectReturned(rejection, 'BAD_KEY');
    expect(rejection).toMatchObject({ message: expect.stringMatching(/ML-DSA-44.*Ed25519 key/) });
  });

  test('reports a time by which the transaction existed, confirmed by at least one honest voter', () => {
    const [first, second, third] = channel.config.nodes;
    const signedAt = (node: typeof first, timeS: number) =>
      noteSignatureOf(
        crypto,
        cosign(signerOfNode(node!), `cairn/${node!.name}`, checkpoint, timeS),
      );
    const signatures = [signedAt(first, 5), signedAt(second, 900), signedAt(third, 700)];
    const dated = changed(() => ({ checkpoint: { ...checkpoint, signatures } }));
    expect(valid(checkProof(dated, options)).existedAtMs).toBe(701_000);
  });

  test("reports an author only if the author's signature is valid", () => {
    const author = signerOf(7);
    const channelId = asHash(channel.blocks[0]!.hash);
    const content = { id: parseTxId('signed'), payload: utf8('by hand') };
    const signed = signTransaction(crypto, author, channelId, content);
    const elsewhere = signTransaction(crypto, author, asHash(block.hash), content);
    const authorIn = (transaction: typeof signed): string | null => {
      const next = new ModelChannel();
      next.append(encodeBodyTransaction(transaction));
      const source = { crypto, read: next.read, checkpoint: next.checkpoint() };
      const proof = proveTransaction(source, next.blocks[1]!, 0, []);
      return valid(checkProof(proof, { crypto, genesis: next.genesis })).author;
    };
    expect(authorIn(signed)).toBe(encodeKey(author.publicKey));
    expect(authorIn(elsewhere)).toBeNull();
  });
});

describe('after every voter was replaced twice and all keys were rotated', () => {
  const old = new ModelChannel();
  old.grow(3);
  const sets: Voter[][] = [
    [
      [3, 0],
      [4, 0],
      [5, 0],
    ],
    [
      [4, 0],
      [5, 0],
      [6, 0],
    ],
    [
      [7, 0],
      [8, 0],
      [9, 0],
    ],
    [
      [7, 1],
      [8, 0],
      [9, 0],
    ],
    [
      [7, 1],
      [8, 1],
      [9, 0],
    ],
    [
      [7, 1],
      [8, 1],
      [9, 1],
    ],
  ];
  for (const voters of sets) {
    old.exchange(voters);
    old.grow(1);
  }
  const source = { crypto, read: old.read, checkpoint: old.checkpoint() };
  const handovers = old.handovers.map((each) => each.text);
  const prove = (texts: readonly string[]): string =>
    proveTransaction(source, old.blocks[1]!, 0, texts);
  const validate = (texts: readonly string[]) =>
    checkProof(prove(texts), { crypto, genesis: old.genesis });

  test('a transaction in block 1 verifies from block 0', () => {
    expect(valid(validate(handovers))).toMatchObject({ block: 1, height: old.size });
    expect(handovers.length).toBeGreaterThan(4);
  });

  test('no proof of a voter change can be omitted or swapped, and a redundant one is harmless', () => {
    expectReturned(validate([]), 'TOO_FEW_SIGNATURES');
    expectReturned(validate(handovers.slice(0, -4)), 'TOO_FEW_SIGNATURES');
    expect(valid(validate([handovers[0]!, ...handovers])).height).toBe(old.size);
    expectReturned(validate(handovers.toReversed()), 'TOO_FEW_SIGNATURES');
    const header = proveHeader(source, old.blocks[2]!);
    expectReturned(validate([header]), 'BAD_HANDOVER');
  });

  test('a voter change that the voters did not certify is rejected', () => {
    const own = new ModelChannel();
    own.exchange([
      [1, 0],
      [8, 0],
      [9, 0],
    ]);
    const forged = proveConfig(
      { crypto, read: own.read, checkpoint: own.checkpoint() },
      own.blocks[own.handovers[0]!.number]!,
    );
    expectReturned(
      checkProof(prove([forged]), { crypto, genesis: old.genesis }),
      'TOO_FEW_SIGNATURES',
    );
  });
});

test('flipping any bit invalidates a proof', async () => {
  const other = new ModelChannel(firstVoters);
  other.grow(5);
  other.exchange([
    [1, 0],
    [2, 0],
    [4, 0],
  ]);
  other.grow(5);
  const source = { crypto, read: other.read, checkpoint: other.checkpoint() };
  const handovers = other.handovers.map((each) => each.text);
  const bytes = utf8(proveTransaction(source, other.blocks[3]!, 1, handovers));
  const validate = (file: Uint8Array) =>
    checkProof(new TextDecoder().decode(file), { crypto, genesis: other.genesis });
  expect(valid(validate(bytes)).block).toBe(3);
  await fc.assert(
    fc.property(fc.nat(bytes.length * 8 - 1), (bit) => {
      const damaged = Uint8Array.from(bytes);
      damaged[bit >> 3]! ^= 1 << (bit & 7);
      expect(validate(damaged)).toBeInstanceOf(Error);
    }),
    { numRuns: 500, seed: 26 },
  );
});

test('the verifier never throws', async () => {
  const lines = text.split('\n');
  const line = fc.oneof(fc.constantFrom(...lines), fc.string());
  await fc.assert(
    fc.property(fc.array(line, { maxLength: 20 }), (parts) => {
      expect(checkProof(parts.join('\n'), options)).toBeInstanceOf(Error);
    }),
  );
});
