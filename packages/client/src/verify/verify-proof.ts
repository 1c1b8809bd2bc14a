/** Verifies proofs and evidence offline, in Node.js or a browser, and serializes trusted states. */
import {
  asBytes,
  type Contradiction,
  type Crypto,
  checkProof,
  cosignerName,
  decodeBlock,
  faultOfConfigBlock,
  formatNote,
  fromBase64,
  isSignedState,
  judgeEvidence,
  LedgerError,
  nobleCrypto,
  normalizeNoteText,
  orThrow,
  parseCheckpoint,
  parseCheckpointText,
  parseNoteKey,
  parseTxId,
  type Root,
  type Signatory,
  type SignedCheckpoint,
  stateError,
  type Trust,
  toBase64,
  toHex,
  trustAfter,
  trustGenesis,
  utf8,
  type VerifiedProof,
} from '@cairn/ledger';
import { parseEditedJson } from '@cairn/platform/edited-json';
import { cairnError } from '@cairn/transport/errors';
import { rejectConditions } from '../compat/released-options.ts';
import { requireTransactionBytes } from '../require-bytes.ts';
import { unverified } from './fork-error.ts';
import { readWriterLists } from './organization-files.ts';

/** A witness, identified by its verifier key (`name+id+base64`). */
export interface Witness {
  readonly vkey: string;
  readonly url?: string;
}

/** The options of `verifyProof`. */
export interface VerifyProofOptions {
  /** The bytes of the genesis block (`mychannel.genesis`), obtained from an administrator. */
  readonly genesis: Uint8Array;
  /**
   * The `state` of a light client, or the output of `cairn channel info --state`. If set, only the
   * voters in this state and their successors are trusted, so keys that were replaced earlier
   * cannot forge a proof.
   */
  readonly state?: string;
  /** The number of voters that must have signed. The default and minimum is a majority. */
  readonly signatures?: number;
  /** Witnesses that must all have signed as well. */
  readonly witnesses?: readonly (Witness | string)[];
  /**
   * The text of a policy file (C2SP `tlog-policy`). One of its log keys and its quorum of witnesses
   * must have signed as well. Never accept a policy from the sender of the proof.
   */
  readonly policy?: string;
  /**
   * The expected transaction. Pass it if the proof omits the transaction, or to check that it
   * matches. A string payload is encoded as UTF-8, so decode the base64 of a block's JSON first.
   */
  readonly transaction?: {
    readonly id: string;
    readonly payload: Uint8Array | string;
    readonly author?: Uint8Array;
    readonly signature?: Uint8Array;
  };
  /** The texts of organizations' public files. The result's `writer` then names the author. */
  readonly organizations?: readonly string[];
  /** Defaults to the portable JavaScript implementation. */
  readonly crypto?: Crypto;
}

export const PROOF_OPTIONS: readonly (keyof VerifyProofOptions)[] = [
  'genesis',
  'state',
  'signatures',
  'witnesses',
  'policy',
  'transaction',
  'organizations',
  'crypto',
];

/**
 * Verifies offline that a transaction is in a channel. `proof` is the content of a `.tlog-proof`
 * file. Throws `VERIFICATION_FAILED` with a message that identifies the failed check.
 *
 * @example
 * const { block, payload } = verifyProof(proof, { genesis: await readFile('payments.genesis') });
 */
export function verifyProof(proof: string, options: VerifyProofOptions): VerifiedProof {
  const {
    genesis,
    state,
    signatures,
    witnesses = [],
    policy,
    transaction,
    organizations,
    crypto = nobleCrypto,
  }: VerifyProofOptions = Object(options);
  requireInput(typeof proof === 'string', 'proof must be the text of a .tlog-proof file');
  rejectConditions('verifyProof', options, PROOF_OPTIONS);
  const first = trustFromGenesis(crypto, genesis);
  const isCount = signatures === undefined || Number.isSafeInteger(signatures);
  requireInput(
    isCount,
    'signatures must be an integer: the number of voters that must have signed',
  );
  requireInput(Array.isArray(witnesses), 'witnesses must be an array of keys');
  const isText = policy === undefined || typeof policy === 'string';
  requireInput(isText, 'policy must be the text of a policy file');
  const writerLists = organizations && readWriterLists(crypto, organizations).lists;
  return verifyOrThrow('The proof is not valid', () =>
    checkProof(proof, {
      crypto,
      genesis,
      signatures,
      policy,
      writerLists,
      witnesses: witnesses.map((each) => requireWitnessKey(crypto, each)),
      transaction: transaction && toLedgerTransaction(transaction),
      state: state == null ? undefined : parseState(crypto, first, state),
    }),
  );
}

/** Returns the verifier key. A typo in the key must not be reported as an invalid proof. */
function requireWitnessKey(crypto: Crypto, witness: Witness | string): string {
  const text: string = Object(witness).vkey ?? String(witness);
  const key = parseNoteKey(crypto, text);
  if (key instanceof LedgerError)
    throw invalidArgument(`witnesses has an invalid key: ${key.message}`);
  return text;
}

function toLedgerTransaction({
  id,
  payload,
  ...authorship
}: NonNullable<VerifyProofOptions['transaction']>) {
  const bytes = typeof payload === 'string' ? utf8(payload) : payload;
  return requireTransactionBytes({ id: parseTxId(id), payload: bytes, ...authorship });
}

/** The contradiction that the evidence proves. */
export interface VerifiedEvidence extends Omit<Contradiction, 'liars' | 'others'> {
  /** The keys that signed both statements. */
  readonly liars: readonly Suspect[];
  /** The keys that signed only one of the two checkpoints. */
  readonly others: readonly Suspect[];
}

/** A key that signed a statement in the evidence. */
export interface Suspect extends Signatory {
  /**
   * True if the key belongs to the channel, or null if no genesis block was given. A key from
   * outside the channel proves nothing.
   */
  readonly isMember: boolean | null;
}

/** The options of `verifyEvidence`. */
export interface VerifyEvidenceOptions {
  /** The bytes of the genesis block. Without it, the keys cannot be attributed to members. */
  readonly genesis?: Uint8Array;
  /** A trusted state, as for `verifyProof`. Its keys are also recognized as members' keys. */
  readonly state?: string;
  readonly crypto?: Crypto;
}

/**
 * Verifies offline that members of a channel signed contradictory statements. `evidence` comes from
 * an orderer or a `ForkError`. Throws `VERIFICATION_FAILED` if it proves no contradiction.
 */
export function verifyEvidence(
  evidence: string,
  options: VerifyEvidenceOptions = {},
): VerifiedEvidence {
  const { genesis, state, crypto = nobleCrypto } = Object(options) as VerifyEvidenceOptions;
  requireInput(typeof evidence === 'string', 'evidence must be a string');
  requireInput(genesis !== undefined || state === undefined, 'state requires genesis');
  const first = genesis === undefined ? null : trustFromGenesis(crypto, genesis);
  return verifyOrThrow('The evidence is not valid', () => {
    const later = state == null ? null : parseState(crypto, first!, state).trust;
    const known = [first, later].filter((trust) => trust !== null);
    const found = judgeEvidence(crypto, evidence, first && mapKeysToNames(known));
    if (found instanceof LedgerError) return found;
    const isHere = ({ channelId, origin }: Trust) => [toHex(channelId), origin].includes(found.of);
    if (first !== null && !known.some(isHere)) {
      const why = `it is about ${found.of}, which matches neither the given block 0 nor the given state`;
      return new LedgerError('OTHER_HISTORY', `${why}. Use a state of that history`);
    }
    const suspect = (signatory: Signatory): Suspect => ({ ...signatory, isMember: first && true });
    return { ...found, liars: found.liars.map(suspect), others: found.others.map(suspect) };
  });
}

/** Maps the keys in these configurations to their names. Later configurations take precedence. */
function mapKeysToNames(trusts: readonly Trust[]): ReadonlyMap<string, string> {
  const owners = trusts.flatMap(({ config: { members, nodes } }) => [...members, ...nodes]);
  return new Map(owners.map(({ key, name }) => [key, cosignerName(name)]));
}

/**
 * Returns the voters in a genesis block. Call it before verifying a proof, so that a damaged
 * genesis block is not reported as an invalid proof.
 */
export function trustFromGenesis(crypto: Crypto, genesis: Uint8Array): Trust {
  const bytes = asBytes(genesis);
  requireInput(bytes !== null, 'genesis must be the bytes of block 0 (a Uint8Array)');
  return verifyOrThrow('The given block 0 is not valid', () => trustGenesis(crypto, bytes!));
}

const invalidArgument = (reason: string) =>
  cairnError('MALFORMED_REQUEST', { message: `Invalid argument: ${reason}.` });

function requireInput(holds: boolean, rule: string): void {
  if (!holds) throw invalidArgument(rule);
}

function verifyOrThrow<T>(what: string, check: () => T | LedgerError): T {
  try {
    return orThrow(check());
  } catch (error) {
    throw unverified(what, error);
  }
}

/**
 * The serialized state of a light client: the latest verified checkpoint with its signatures, and
 * the configuration in force at that checkpoint.
 */
interface StateText {
  readonly version: 1;
  readonly channelId: string;
  readonly configBlock: string | null;
  readonly checkpoint: string | null;
}

/** Serializes a state. The genesis block is omitted, because the caller already has it. */
export function formatState({ trust, checkpoint }: Root): string {
  const text: StateText = {
    version: 1,
    channelId: toHex(trust.channelId),
    configBlock: trust.number === 0 ? null : toBase64(trust.block.bytes),
    checkpoint: checkpoint === null ? null : noteOf(checkpoint),
  };
  return JSON.stringify(text);
}

/** A checkpoint supplied by the application may have no signatures. */
const noteOf = (checkpoint: SignedCheckpoint): string =>
  checkpoint.signatures.length === 0 ? checkpoint.text : formatNote(checkpoint);

/**
 * Parses a state. Throws `BAD_STATE` unless it is intact and belongs to the channel of `genesis`.
 */
export function parseState(crypto: Crypto, genesis: Trust, text: string): Root {
  try {
    return decodeState(crypto, genesis, text);
  } catch (error) {
    if (!(error instanceof LedgerError)) throw error;
    const { channel } = genesis.config;
    const source = `Get it again from an administrator: \`cairn channel info -c ${channel} --state\``;
    throw stateError(`cannot be used: ${error.message}. ${source}`);
  }
}

function decodeState(crypto: Crypto, genesis: Trust, text: string): Root {
  const { version, channelId, configBlock, checkpoint } = parseStateFields(text);
  if (Number(version) !== 1) throw damaged('its version is not 1');
  if (channelId !== toHex(genesis.channelId)) {
    throw badState('it belongs to a different channel than the given block 0');
  }
  const read = checkpoint === null ? null : parseTrustedCheckpoint(checkpoint);
  const origin = read?.origin ?? genesis.origin;
  const block = configBlock === null ? null : orThrow(decodeBlock(crypto, fromBase64(configBlock)));
  const first = { ...genesis, origin };
  const trust = block === null ? first : orThrow(trustAfter(crypto, first, block));
  const fault = block === null ? null : faultOfConfigBlock(crypto, trust);
  if (fault !== null) throw damaged(fault);
  if (read !== null && read.size <= trust.number) throw damaged('its tree lacks its config block');
  const signed = read === null || isSignedState(crypto, trust, read);
  if (signed instanceof LedgerError) throw damaged(signed.message);
  return { trust, checkpoint: read };
}

function parseStateFields(text: string): StateText {
  let value: unknown;
  try {
    value = parseEditedJson(text);
  } catch (error) {
    const { message } = error as SyntaxError;
    throw message === 'is empty' ? badState(`it ${message}`) : damaged(`it ${message}`);
  }
  const fields = Object(value) as Record<keyof StateText, unknown>;
  const isText = (field: unknown): boolean => field === null || typeof field === 'string';
  if (isText(fields.configBlock) && isText(fields.checkpoint)) return fields as StateText;
  throw damaged('fields are missing');
}

/** Parses a checkpoint that the caller trusts, with or without signatures. */
export function parseTrustedCheckpoint(text: string): SignedCheckpoint {
  const tidy = normalizeNoteText(text.trim());
  if (tidy.includes('\n\n')) return orThrow(parseCheckpoint(tidy));
  return { ...orThrow(parseCheckpointText(tidy)), text: tidy, signatures: [] };
}

const badState = (why: string): LedgerError => new LedgerError('BAD_STATE', why);

const damaged = (why: string): LedgerError => badState(`it is damaged (${why})`);
