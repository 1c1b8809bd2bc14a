import { describe, expect, test } from 'vitest';
import {
  asHash,
  checkPolicy,
  checkpointText,
  cosign,
  encodeKey,
  formatNoteKey,
  formatPolicy,
  genesisBlock,
  initialConfig,
  type LedgerError,
  type NoteSignature,
  nobleCrypto,
  noteSignatureOf,
  orThrow,
  parseChannelName,
  parseOrdererName,
  parsePolicy,
  quorumTimeS,
  signAsLog,
  trustGenesis,
  utf8,
} from '../../src/index.ts';

/** C2SP tlog-policy requires each name to be defined once, before use, and reserves `none`. */
function checkNames(policy: string): void {
  const defined = ['none'];
  for (const line of policy.trimEnd().split('\n')) {
    const [kind, name = '', ...others] = line.split(' ');
    if (kind === 'group') expect(defined).toEqual(expect.arrayContaining(others.slice(1)));
    if (kind === 'quorum') expect(defined).toContain(name);
    if (kind !== 'group' && kind !== 'witness') continue;
    expect(defined).not.toContain(name);
    defined.push(name);
  }
}

test('a policy is valid for any orderer names', () => {
  const members = ['none', 'voters', 'orderer1'].map((name) => {
    const { publicKey } = nobleCrypto.createSigner(nobleCrypto.sha256(utf8(name)));
    return { name: parseOrdererName(name), key: encodeKey(publicKey), role: 'voter' } as const;
  });
  const definition = { channel: parseChannelName('mychannel'), createdMs: 0, members };
  let directories = 0;
  const genesis = genesisBlock(initialConfig(definition, () => ++directories));
  const policy = formatPolicy(nobleCrypto, orThrow(trustGenesis(nobleCrypto, genesis.bytes)));
  expect(policy).toContain('\ngroup voters 2 cairn/');
  checkNames(policy);
  expect(orThrow(parsePolicy(nobleCrypto, policy)).witnesses).toHaveLength(3);
});

const crypto = nobleCrypto;
const ORIGIN = `cairn/mychannel/${'0'.repeat(64)}`;
const signers = Object.fromEntries(
  [...'labcd'].map((label) => [label, crypto.createSigner(crypto.sha256(utf8(label)))]),
);
const vkey = (label: string, name = `${label}.example`, type = 4): string =>
  formatNoteKey(crypto, { name, type, publicKey: signers[label]!.publicKey });
const LOG = `log ${vkey('l', ORIGIN, 1)}\n`;
/** Five lines. */
const KEYS = LOG + [...'abcd'].map((label) => `witness ${label} ${vkey(label)}\n`).join('');
const policyOf = (rules: string) => orThrow(parsePolicy(crypto, KEYS + rules));

describe('parsePolicy', () => {
  test('reads keys, URLs and groups, and skips comments and blank lines', () => {
    const text = `# Prüfer\n\n ${LOG}\twitness  \u212a\t${vkey('a')} https://a.example \n  #\nwitness K ${vkey('b')}\ngroup g any \u212a K\nquorum g\n`;
    expect(parsePolicy(crypto, text)).toMatchObject({
      logs: [{ name: ORIGIN, url: null, line: 3 }],
      witnesses: [
        { label: '\u212a', name: 'a.example', vkey: vkey('a'), url: 'https://a.example', line: 4 },
        { label: 'K', url: null, line: 6 },
      ],
      quorum: { label: 'g', threshold: 1, members: [{ label: '\u212a' }, { label: 'K' }] },
    });
  });

  test.each(['\r\n', '\r'])('accepts a byte order mark and the line ending %j', (ending) => {
    const parse = (rules: string) =>
      parsePolicy(crypto, `\ufeff${KEYS}${rules}`.replaceAll('\n', ending));
    expect(parse('quorum a')).toMatchObject({ quorum: { label: 'a', line: 2 } });
    expect(parse('\nquorum e\n')).toMatchObject({ detail: expect.stringMatching(/^line 7: /) });
  });

  const smallOrder = formatNoteKey(crypto, { name: 'e', type: 4, publicKey: new Uint8Array(32) });
  test.each([
    ['', 5, 'ends without a quorum'],
    ['quorum a\nquorum a', 7, 'second quorum'],
    ['quorum g\ngroup g any a', 6, '"g" is not defined on an earlier line'],
    ['quorum a b', 6, 'expected "quorum NAME"'],
    ['quorum a # comment', 6, 'expected "quorum NAME"'],
    ['Quorum a', 6, 'but got "Quorum"'],
    ['constructor a', 6, 'but got "constructor"'],
    ['quorum\u00a0a', 6, String.raw`but got "quorum\u{a0}a"`],
    ['quorum a\u200b', 6, String.raw`"a\u{200b}" is not defined`],
    ['# \u001b', 6, 'control character'],
    ['# \u007f', 6, 'control character'],
    ['q\0u\0', 6, 'Save it as plain UTF-8 text'],
    ['group g any', 6, 'expected "group NAME'],
    ['group g any g', 6, '"g" is not defined'],
    ['group g 2 a a', 6, '"a" is already a member'],
    ['group g any a\ngroup h all g a', 7, '"a" is already a member'],
    ['group g any none', 6, '"none" cannot be a member'],
    ['group none any a', 6, '"none" is already defined'],
    ['group a any b', 6, '"a" is already defined'],
    ...['0', '3', '-1', '+1', '1.0', '0x1', '1e0', 'ALL'].map(
      (word) => [`group g ${word} a b`, 6, 'must be all, any, or 1 to 2'] as const,
    ),
    [`witness a ${vkey('l')}`, 6, '"a" is already defined'],
    [`witness e ${vkey('a', 'other.example')}`, 6, 'line 2 has the same public key'],
    [`log ${vkey('l', 'other', 1)}`, 6, 'line 1 has the same public key'],
    [`log ${vkey('a')}`, 6, 'a log key must have type 1'],
    [`witness e ${vkey('l', 'e', 1)}`, 6, 'a witness key must have type 4'],
    [`witness e x${vkey('l')}`, 6, 'does not match its key'],
    [`witness e ${vkey('l').slice(0, -4)}`, 6, 'name+id+base64'],
    [`witness e ${smallOrder}`, 6, 'small order'],
    [`witness ${vkey('l')}`, 6, 'expected "witness NAME KEY [URL]"'],
    [`witness e ${vkey('l')} url more`, 6, 'expected "witness NAME KEY [URL]"'],
  ] as const)('rejects %j on line %i', (rules, line, fault) => {
    const error = parsePolicy(crypto, KEYS + rules) as LedgerError;
    expect(error.code).toBe('BAD_POLICY');
    expect(error.message).toContain(`line ${line}: `);
    expect(error.message).toContain(fault);
  });

  test('evaluates the deepest nesting that it accepts', () => {
    const nested = (depth: number) =>
      `group 0 any a\n${Array.from({ length: depth }, (_, at) => `group ${at + 1} any ${at}\n`).join('')}quorum ${depth}`;
    expect(quorumTimeS(policyOf(nested(994)), [{ ...signers.a!, timeS: 7 }])).toBe(7);
    expect(() => policyOf(nested(995))).toThrow('line 1001: a policy can define at most 1000');
  });
});

test.each([
  ['quorum none', {}, 0],
  ['quorum a', { a: 5, b: 1 }, 5],
  ['quorum a', { b: 1 }, null],
  ['group g 2 a b c\nquorum g', { a: 100, b: 9, c: 20 }, 20],
  ['group g 2 a b c\nquorum g', { a: 100, d: 1 }, null],
  ['group g any a b\nquorum g', { a: 3, b: 2 }, 2],
  ['group g all a b\nquorum g', { a: 3, b: 2 }, 3],
  ['group x any a b\ngroup y any c d\ngroup g all x y\nquorum g', { a: 1, b: 2, c: 9, d: 8 }, 8],
  ['group x any a b\ngroup y any c d\ngroup g all x y\nquorum g', { a: 1, b: 2 }, null],
])('the quorum %j with the times %j has the time %j', (rules, times, expected) => {
  const signed = Object.entries(times).map(([label, timeS]) => ({ ...signers[label]!, timeS }));
  expect(quorumTimeS(policyOf(rules), signed)).toBe(expected);
});

describe('checkPolicy', () => {
  const tree = { origin: ORIGIN, size: 3, root: asHash(new Uint8Array(32)) };
  const byLog = signAsLog(crypto, signers.l!, tree);
  const by = (label: string, timeS = 10, name = `${label}.example`) =>
    noteSignatureOf(crypto, cosign(signers[label]!, name, tree, timeS));
  const [a, b] = [by('a'), by('b')];
  const damaged = (line: NoteSignature) => ({ ...line, signature: line.signature.toReversed() });
  const twoOfThree = policyOf('group g 2 a b c\nquorum g');
  const check = (signatures: NoteSignature[], policy = twoOfThree) =>
    checkPolicy(crypto, policy, { ...tree, text: checkpointText(tree), signatures });

  test('returns the earliest cosignature of each witness, and ignores unknown keys', () => {
    const unknown = [damaged(by('l', 1, 'a.example')), damaged(by('a', 1, 'other.example'))];
    expect(check([...unknown, byLog, b, a, by('a', 4)])).toMatchObject([
      { name: 'a.example', timeS: 4 },
      { name: 'b.example', timeS: 10 },
    ]);
  });

  test.each([
    ['one witness twice', [byLog, a, by('a', 11)], /from b.example, c.example\./],
    ['a witness outside the quorum', [byLog, a, by('d')], /quorum "g" is not met/],
    ['no log signature', [a, b], /log key has not signed/],
    ['another log key', [signAsLog(crypto, signers.a!, tree), a, b], /log key has not signed/],
    ['an invalid log signature', [byLog, damaged(byLog), a, b], /log key is invalid/],
    ['an invalid spare cosignature', [byLog, a, b, damaged(by('c'))], /c.example does not verify/],
    ['an invalid second line', [byLog, a, b, damaged(b)], /b.example does not verify/],
    ['a zero time', [byLog, a, by('b', 0)], /no valid time/],
    ['a time that is not a date', [byLog, a, by('b', 2 ** 50)], /no valid time/],
  ])('rejects a checkpoint with %s', (_, signatures, message) => {
    expect(() => orThrow(check(signatures))).toThrow(message);
  });

  test('requires any one log key whose name is the origin, even without a quorum', () => {
    const withLogs = (logs: string) =>
      check([byLog], orThrow(parsePolicy(crypto, `${logs}\nquorum none`)));
    expect(withLogs(`log ${vkey('a', ORIGIN, 1)}\n${LOG}`)).toEqual([]);
    expect(withLogs(`log ${vkey('l', 'other', 1)}`)).toMatchObject({ code: 'POLICY_NOT_MET' });
    expect(withLogs('')).toMatchObject({ code: 'BAD_POLICY' });
  });
});
