/**
 * Tests signed notes, checkpoints and cosignatures with the C2SP examples and with malformed input.
 */
import {
  asHash,
  type Checkpoint,
  type Cosigner,
  checkpointText,
  cosign,
  cosignaturesOf,
  cosignerName,
  formatCheckpoint,
  formatNote,
  formatNoteKey,
  formatOrigin,
  isCertified,
  keyIdOf,
  majorityOf,
  noteSignatureOf,
  orThrow,
  parseCheckpoint,
  parseNote,
  parseNoteKey,
  parseOrigin,
  type Signer,
  signAsLog,
  signatureTypes,
  toHex,
  utf8,
} from '@cairn/ledger';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { expectReturned } from '../expect-code.ts';
import { config, crypto, definition, genesis, signerOf } from '../sample.ts';

const TIME_S = 1_795_000_000;
const origin = formatOrigin({ channel: definition.channel, history: genesis.hash });
const checkpoint: Checkpoint = { origin, size: 20_852_163, root: asHash(crypto.sha256(utf8('r'))) };

const nameOf = (id: number): string => cosignerName(`orderer${id}`);
const cosignerOf = (id: number): Cosigner => ({
  name: nameOf(id),
  verifier: crypto.createVerifier(signerOf(id).publicKey),
});
const lineOf = (id: number, signer: Signer = signerOf(id), of = checkpoint) =>
  noteSignatureOf(crypto, cosign(signer, nameOf(id), of, TIME_S));

describe('a signed note', () => {
  // The examples from the C2SP signed-note specification.
  const key = 'example.com/foo+530d903a+AekyeRrm56hApGFkyQR4ZCbV54Id2LKaANYcrnKv3U2k';
  const note = `This is an example message.

\u2014 example.com/foo Uw2QOkn8srV1yJGh2VYRlL1Tnagv1YEq6TfXppzi2ONncAlTgK7Ztg1ERYNZXsYjOBH3mFXmRKuwHjG1Yu72IneyaQM=
`;

  test('is read, written and verified as the specification shows', () => {
    const { text, signatures } = orThrow(parseNote(note));
    const { name, publicKey, type } = orThrow(parseNoteKey(crypto, key));
    expect(text).toBe('This is an example message.\n');
    expect(signatures).toHaveLength(1);
    expect([signatures[0]!.name, type]).toEqual([name, signatureTypes.log]);
    expect(signatures[0]!.keyId).toEqual(keyIdOf(crypto, { name, type, publicKey }));
    expect(crypto.createVerifier(publicKey).verify(utf8(text), signatures[0]!.signature)).toBe(
      true,
    );
    expect(formatNote({ text, signatures })).toBe(note);
    expect(formatNoteKey(crypto, { name, publicKey, type })).toBe(key);
  });

  test('may contain empty lines, and lines that look like signatures', () => {
    const text = 'Ognuno sta solo sul cuor della terra\n\n\u2014 a b\n\ned \u00e8 subito sera.\n';
    const { signatures } = orThrow(parseNote(note));
    expect(orThrow(parseNote(formatNote({ text, signatures })))).toEqual({ text, signatures });
  });

  test.each([
    ['nothing', ''],
    ['no signature', 'text\n\n'],
    ['no text', note.slice(note.indexOf('\n\n'))],
    ['a cut end', note.slice(0, -1)],
    ['a zero byte', `\0${note}`],
    ['a tab', `\t${note}`],
    ['half a character', `\ud83d${note}`],
    ['a hyphen instead of the dash', note.replace('\u2014', '-')],
    ['a name with a plus', note.replace('example.com', 'example+com')],
    ['a name with a space', note.replace('example.com/foo', 'example.com\u00a0foo')],
    ['a signature that is not base64', note.replace('aQM=', 'aQM')],
    ['a signature of nothing but a key id', note.replace(/Uw2Q.*/, 'Uw2QOg==')],
    ['too much text', `${'text\n'.repeat(30_000)}${note}`],
    ['too many signatures', `text\n\n${'\u2014 a AAAAAAA=\n'.repeat(1_001)}`],
  ])('with %s is rejected', (_, text) => {
    expectReturned(parseNote(text), 'BAD_NOTE');
  });

  test.each(['-', '?', '\u00d4\u00c7\u00f6', '\u00e2\u20ac\u201d'])(
    'is rejected with the cause if %j replaces the dash',
    (dash) => {
      const read = parseNote(note.replace('\u2014', dash));
      expect(String(read)).toContain('not saved as UTF-8');
    },
  );

  test.each([
    key.replace('530d903a', '530d903b'),
    key.replace('example.com/foo', 'example.com/fob'),
    key.slice(0, -4),
    'example.com/foo',
    '',
  ])('cannot use the key %j', (text) => {
    expectReturned(parseNoteKey(crypto, text), 'BAD_KEY');
  });
});

describe('a checkpoint', () => {
  test('round-trips with its signatures', () => {
    const signatures = [signAsLog(crypto, signerOf(2), checkpoint), lineOf(1), lineOf(2)];
    const read = orThrow(parseCheckpoint(formatCheckpoint(checkpoint, signatures)));
    expect(read).toEqual({ ...checkpoint, text: checkpointText(checkpoint), signatures });
    const { channel, history } = orThrow(parseOrigin(read.origin));
    expect([channel, toHex(history)]).toEqual(['mychannel', toHex(genesis.hash)]);
    const log = signatures[0]!.signature;
    const verifier = crypto.createVerifier(signerOf(2).publicKey);
    expect(verifier.verify(utf8(read.text), log)).toBe(true);
  });

  const good = formatCheckpoint(checkpoint, [lineOf(1)]);

  test.each([
    ['a fourth line', good.replace('=\n\n', '=\nextension\n\n')],
    ['a leading zero in its size', good.replace('\n20852163', '\n020852163')],
    ['a size beyond 2^53', good.replace('\n20852163', '\n9007199254740993')],
    ['a negative size', good.replace('\n20852163', '\n-1')],
    ['a short root', good.replace(/\n.{44}\n\n/, '\nAAAA\n\n')],
    ['no root', `${origin}\n5\n\n${good.split('\n\n')[1]}`],
  ])('with %s is rejected', (_, note) => {
    expectReturned(parseCheckpoint(note), 'BAD_CHECKPOINT');
  });

  test.each([
    'cairn/mychannel',
    `cairn/My/${toHex(genesis.hash)}`,
    `cairn/mychannel/${toHex(genesis.hash).toUpperCase()}`,
    `cairn/mychannel/${toHex(genesis.hash)}\n`,
  ])('cannot have the origin %j', (text) => {
    expectReturned(parseOrigin(text), 'BAD_CHECKPOINT');
  });
});

describe('cosignatures', () => {
  const cosigners = [1, 2, 3].map(cosignerOf);
  const read = (...signatures: Parameters<typeof formatCheckpoint>[1][number][]) =>
    cosignaturesOf(
      crypto,
      orThrow(parseCheckpoint(formatCheckpoint(checkpoint, signatures))),
      cosigners,
    );

  test('count once for each known key, and include their times', () => {
    const found = orThrow(read(lineOf(1), lineOf(1), lineOf(4), lineOf(3)));
    expect(found.map(({ name, timeS }) => [name, timeS])).toEqual([
      [nameOf(1), TIME_S],
      [nameOf(3), TIME_S],
    ]);
    expect(isCertified(config, found)).toBe(true);
    expect(isCertified(config, found.slice(1))).toBe(false);
  });

  test('for a different checkpoint, time or key invalidate the note', () => {
    const other = { ...checkpoint, size: checkpoint.size + 1 };
    const later = cosign(signerOf(2), nameOf(2), checkpoint, TIME_S);
    const short = { ...lineOf(2), signature: lineOf(2).signature.subarray(1) };
    const forged = { ...lineOf(2), signature: lineOf(2, signerOf(4)).signature };
    expectReturned(read(lineOf(1), lineOf(2, signerOf(2), other)), 'BAD_COSIGNATURE');
    expectReturned(
      read(noteSignatureOf(crypto, { ...later, timeS: TIME_S + 1 })),
      'BAD_COSIGNATURE',
    );
    expectReturned(read(short), 'BAD_COSIGNATURE');
    expectReturned(read(forged), 'BAD_COSIGNATURE');
  });

  test("by an unknown key under a voter's name do not count", () => {
    expect(read(lineOf(2, signerOf(4)))).toEqual([]);
  });

  test('certify a membership change only with a majority of both sets', () => {
    const [first, ...others] = config.nodes;
    const joint = {
      ...config,
      nodes: [{ ...first!, votes: true }, ...others.map((node) => ({ ...node, votes: false }))],
      outgoing: config.nodes.map(({ id }) => id),
    };
    const by = (...ids: number[]) => ids.map((id) => ({ publicKey: signerOf(id).publicKey }));
    expect(isCertified(joint, by(2, 3))).toBe(false);
    expect(isCertified(joint, by(1))).toBe(false);
    expect(isCertified(joint, by(1, 2))).toBe(true);
  });

  test('from more than half of the voters form a majority', () => {
    expect([1, 2, 3, 4, 5].map(majorityOf)).toEqual([1, 2, 2, 3, 3]);
  });
});

test('the note parser never throws', async () => {
  const piece = fc.constantFrom('\n', '\u2014 ', 'a', ' ', 'AAAAAAA=', '0', '=', '\r', origin);
  await fc.assert(
    fc.property(fc.array(piece, { maxLength: 40 }), (pieces) => {
      parseCheckpoint(pieces.join(''));
    }),
  );
});
