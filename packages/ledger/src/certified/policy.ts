/**
 * Trust policies (C2SP `tlog-policy`). A policy lists the keys of logs and witnesses, and defines
 * which witnesses must have cosigned a checkpoint:
 *
 *   log <vkey> [<url>]
 *   witness <name> <vkey> [<url>]
 *   group <name> <all | any | k> <name>...
 *   quorum <name | none>
 *
 * Invariant: A key has one name, and a name is a member of at most one group, so no witness counts
 * twice. The parser departs from the specification only to accept what editors produce: a byte order
 * mark, carriage returns as line endings, and a last line without a line ending.
 */

import type { Crypto } from '../crypto.ts';
import { equalBytes, utf8 } from '../encoding/bytes.ts';
import { attempt, errorsOf, LedgerError, orThrow } from '../errors.ts';
import {
  type Cosignature,
  type Cosigner,
  cosignaturesOf,
  type SignedCheckpoint,
} from './checkpoint.ts';
import { keyIdOf, parseNoteKey, signatureTypes } from './note.ts';

/** The `name` of a log's key is the log's origin. */
export interface PolicyKey extends Cosigner {
  readonly vkey: string;
  readonly url: string | null;
  readonly line: number;
}

export interface PolicyWitness extends PolicyKey {
  /** The name by which groups refer to this witness. It has no meaning outside the policy. */
  readonly label: string;
}

export interface PolicyGroup {
  readonly label: string;
  readonly threshold: number;
  readonly members: readonly (PolicyWitness | PolicyGroup)[];
}

export interface Policy {
  readonly logs: readonly PolicyKey[];
  readonly witnesses: readonly PolicyWitness[];
  readonly quorum: PolicyWitness | PolicyGroup;
}

/** Bounds the work of checking keys and the depth of nested groups. */
const DEFINITIONS_MAX = 1_000;
const NO_QUORUM: PolicyGroup = { label: 'none', threshold: 0, members: [] };

const lineForms = new Map<string, readonly [form: string, fieldsMin: number, fieldsMax: number]>([
  ['log', ['log KEY [URL]', 1, 2]],
  ['witness', ['witness NAME KEY [URL]', 2, 3]],
  ['group', ['group NAME all|any|NUMBER MEMBER...', 3, Number.POSITIVE_INFINITY]],
  ['quorum', ['quorum NAME', 1, 1]],
]);

const badCosignature = errorsOf('BAD_COSIGNATURE');
const notMet = errorsOf('POLICY_NOT_MET');
const badLine = errorsOf('BAD_POLICY');
const badPolicy = (detail: string): LedgerError =>
  new LedgerError('BAD_POLICY', `the policy is not valid: ${detail}`, detail);

/** Escapes all but printable ASCII, so that an invisible character shows up in an error. */
const quoted = (word: string): string =>
  `"${word.slice(0, 80).replace(/[^ -~]/gu, (each) => `\\u{${each.codePointAt(0)!.toString(16)}}`)}"`;

/** Parses a policy. Returns `BAD_POLICY` with the number of the first invalid line. */
export function parsePolicy(crypto: Crypto, text: string): Policy | LedgerError {
  const parser = new PolicyParser(crypto);
  const lines = text.replace(/^\ufeff/, '').split(/\r\n?|\n/);
  for (const [at, content] of lines.entries()) {
    const error = attempt(() => parser.parseLine(content, at + 1));
    if (error instanceof LedgerError) return badPolicy(`line ${at + 1}: ${error.message}`);
  }
  const { logs, witnesses, quorum } = parser;
  if (quorum !== null) return { logs, witnesses, quorum };
  const last = Math.max(1, lines.length - (lines.at(-1) === '' ? 1 : 0));
  return badPolicy(`line ${last}: the file ends without a quorum. Add a line "quorum NAME"`);
}

class PolicyParser {
  readonly logs: PolicyKey[] = [];
  readonly witnesses: PolicyWitness[] = [];
  quorum: Policy['quorum'] | null = null;
  readonly #crypto: Crypto;
  readonly #defined = new Map<string, Policy['quorum']>([[NO_QUORUM.label, NO_QUORUM]]);
  readonly #grouped = new Set<string>();

  constructor(crypto: Crypto) {
    this.#crypto = crypto;
  }

  parseLine(content: string, line: number): void {
    const [control] = /[^\t -~\u0080-\uffff]/.exec(content) ?? [];
    if (control !== undefined) {
      throw badLine(`it has the control character ${quoted(control)}. Save it as plain UTF-8 text`);
    }
    const [keyword = '#', ...fields] = content.match(/[^ \t]+/g) ?? [];
    if (keyword.startsWith('#')) return;
    const [form, fieldsMin = 0, fieldsMax = 0] = lineForms.get(keyword) ?? [];
    if (!form) throw badLine(`expected log, witness, group or quorum, but got ${quoted(keyword)}`);
    if (fields.length < fieldsMin || fields.length > fieldsMax) {
      throw badLine(`expected "${form}" on one line, with nothing after it`);
    }
    const [label = '', ...rest] = fields;
    if (keyword === 'log') {
      this.logs.push(this.#parseKey(fields, line, 'log'));
    } else if (keyword === 'witness') {
      this.witnesses.push(this.#define({ label, ...this.#parseKey(rest, line, 'witness') }));
    } else if (keyword === 'group') {
      this.#define(this.#parseGroup(label, rest));
    } else {
      if (this.quorum !== null) throw badLine('this is a second quorum line. Keep only one');
      this.quorum = this.#lookUp(label);
    }
    if (this.logs.length + this.#defined.size - 1 > DEFINITIONS_MAX) {
      throw badLine(`a policy can define at most ${DEFINITIONS_MAX} logs, witnesses and groups`);
    }
  }

  #parseKey([vkey = '', url]: readonly string[], line: number, role: 'log' | 'witness'): PolicyKey {
    const { name, type, publicKey } = orThrow(parseNoteKey(this.#crypto, vkey));
    const expected = role === 'log' ? signatureTypes.log : signatureTypes.cosignature;
    if (type !== expected) {
      throw badLine(`the key has type ${type}, but a ${role} key must have type ${expected}`);
    }
    const others = role === 'log' ? this.logs : this.witnesses;
    const same = others.find(({ verifier }) => equalBytes(verifier.publicKey, publicKey));
    if (same) throw badLine(`line ${same.line} has the same public key. Keep only one of them`);
    return { name, verifier: this.#crypto.createVerifier(publicKey), vkey, url: url ?? null, line };
  }

  #parseGroup(label: string, [word = '', ...names]: readonly string[]): PolicyGroup {
    const number = /^\d+$/.test(word) ? Number(word) : 0;
    const threshold = word === 'all' ? names.length : word === 'any' ? 1 : number;
    if (threshold < 1 || threshold > names.length) {
      throw badLine(`the threshold ${quoted(word)} must be all, any, or 1 to ${names.length}`);
    }
    const members = names.map((name) => {
      if (name === NO_QUORUM.label) throw badLine('"none" cannot be a member of a group');
      if (this.#grouped.has(name)) throw badLine(`${quoted(name)} is already a member of a group`);
      this.#grouped.add(name);
      return this.#lookUp(name);
    });
    return { label, threshold, members };
  }

  #define<Member extends Policy['quorum']>(member: Member): Member {
    const { label } = member;
    if (this.#defined.has(label)) throw badLine(`the name ${quoted(label)} is already defined`);
    this.#defined.set(label, member);
    return member;
  }

  #lookUp(label: string): Policy['quorum'] {
    const member = this.#defined.get(label);
    if (member !== undefined) return member;
    throw badLine(`${quoted(label)} is not defined on an earlier line`);
  }
}

/** The start of the year 10000. Later times cannot be formatted as ordinary dates. */
const TIME_S_MAX = 253_402_300_800;

/**
 * Returns the earliest cosignature of each witness that has signed. Returns `BAD_COSIGNATURE` if any
 * line of these witnesses is invalid or undated, so the order of the lines does not matter.
 */
export function witnessCosignaturesOf(
  crypto: Crypto,
  checkpoint: SignedCheckpoint,
  witnesses: readonly Cosigner[],
): Cosignature[] | LedgerError {
  const earliestOf = (witness: Cosigner): Cosignature[] => {
    const found = checkpoint.signatures
      .filter(({ name }) => name === witness.name)
      .map((line) => cosignaturesOf(crypto, { ...checkpoint, signatures: [line] }, [witness]))
      .flatMap((result) => orThrow(result));
    if (found.some(({ timeS }) => timeS === 0 || timeS >= TIME_S_MAX)) {
      throw badCosignature(`the signature of ${witness.name} has no valid time`);
    }
    return found.sort((left, right) => left.timeS - right.timeS).slice(0, 1);
  };
  return attempt(() => witnesses.flatMap(earliestOf));
}

/**
 * Returns the time at which these verified cosignatures first met the quorum, or null if they do not
 * meet it. A group with threshold k has the k-th earliest time of its members. `none` has time 0.
 */
export function quorumTimeS(
  { quorum }: Pick<Policy, 'quorum'>,
  cosignatures: readonly Pick<Cosignature, 'publicKey' | 'timeS'>[],
): number | null {
  if ('verifier' in quorum) {
    const key = quorum.verifier.publicKey;
    return cosignatures.find(({ publicKey }) => equalBytes(publicKey, key))?.timeS ?? null;
  }
  const times = quorum.members.flatMap((each) => quorumTimeS({ quorum: each }, cosignatures) ?? []);
  return [0, ...times.sort((left, right) => left - right)][quorum.threshold] ?? null;
}

/**
 * Returns the cosignatures of the policy's witnesses if a listed log has signed the checkpoint and
 * the quorum is met. The caller must verify the voters' signatures as well.
 */
export function checkPolicy(
  crypto: Crypto,
  policy: Policy,
  checkpoint: SignedCheckpoint,
): Cosignature[] | LedgerError {
  const found =
    checkLogSignature(crypto, policy, checkpoint) ??
    witnessCosignaturesOf(crypto, checkpoint, policy.witnesses);
  if (found instanceof LedgerError || quorumTimeS(policy, found) !== null) return found;
  const missingIn = (quorum: Policy['quorum']): string[] => {
    if (quorumTimeS({ quorum }, found) !== null) return [];
    return 'members' in quorum ? quorum.members.flatMap(missingIn) : [quorum.name];
  };
  return notMet(
    `the policy's quorum "${policy.quorum.label}" is not met. Cosignatures are missing from ${missingIn(policy.quorum).join(', ')}. ${NEW_PROOF_ADVICE}`,
  );
}

const NEW_PROOF_ADVICE = 'Ask the sender for a proof from `cairn prove --witness`';

function checkLogSignature(
  crypto: Crypto,
  { logs }: Policy,
  { origin, text, signatures }: SignedCheckpoint,
): LedgerError | null {
  // Witnesses treat each origin as an unrelated log, and `cairn recover` starts a new origin. Only
  // the `log` lines keep an operator from getting a rewritten history cosigned that way.
  if (logs.length === 0) return badPolicy('it has no "log" line. Add the log key of the channel');
  const listed = logs.filter(({ name }) => name === origin);
  if (listed.length === 0) {
    return notMet(
      `the policy has no "log" line for ${origin}. Either the policy is for another channel, or a recovery started a new history. Find out what the recovery changed before you edit the policy`,
    );
  }
  const results = listed.flatMap(({ name, verifier }) => {
    const id = keyIdOf(crypto, { name, type: signatureTypes.log, publicKey: verifier.publicKey });
    const lines = signatures.filter((line) => line.name === name && equalBytes(line.keyId, id));
    return lines.map(({ signature }) => verifier.verify(utf8(text), signature));
  });
  if (results.length === 0)
    return notMet(`the policy's log key has not signed it. ${NEW_PROOF_ADVICE}`);
  if (!results.includes(false)) return null;
  return badCosignature("the signature of the policy's log key is invalid");
}
