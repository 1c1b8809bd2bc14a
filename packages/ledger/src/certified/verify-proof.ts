/**
 * Verifies offline that a transaction is in a channel:
 *
 *   transaction -> path -> transactionsRoot -> header -> tree -> checkpoint
 *   trust anchor -> handovers -> voters -> checkpoint
 *
 * The trust anchor is the caller's trusted state or, if there is none, the genesis block
 * (`trust.ts`). An error message identifies the first link that fails.
 */
import { authorsOf } from '../blocks/authors.ts';
import { blockHash, decodeHeader } from '../blocks/block.ts';
import { verifyInclusion } from '../blocks/merkle.ts';
import {
  decodeTransaction,
  encodeTransaction,
  leafHash,
  type Transaction,
} from '../blocks/transaction.ts';
import type { Crypto } from '../crypto.ts';
import { equalBytes, fromHex, isZero, toHex } from '../encoding/bytes.ts';
import { encodeKey } from '../encoding/nkey.ts';
import { attempt, errorsOf, LedgerError, orThrow } from '../errors.ts';
import { asHash } from '../names.ts';
import {
  type Cosignature,
  type Cosigner,
  isCosignerName,
  parseOrigin,
  type SignedCheckpoint,
} from './checkpoint.ts';
import { parseNoteKey, signatureTypes } from './note.ts';
import {
  checkPolicy,
  type Policy,
  parsePolicy,
  quorumTimeS,
  witnessCosignaturesOf,
} from './policy.ts';
import {
  alteredProof,
  type ParsedProof,
  parseProof,
  type TransactionContent,
} from './proof-file.ts';
import { majorityOf } from './quorum.ts';
import {
  type Certified,
  isInTree,
  type Root,
  runWalk,
  type Trust,
  trustGenesis,
  walkHandovers,
} from './trust.ts';
import { findEndorser, type Writer, type WriterList, writersByKey } from './writer-list.ts';

const invalidProof = errorsOf('FALSE_PROOF');
const alteredError = (why: string): LedgerError => alteredProof('FALSE_PROOF', why);

export interface ProofOptions {
  readonly crypto: Crypto;
  readonly genesis: Uint8Array;
  /** A later trust anchor. If it is given, `genesis` only identifies the channel. */
  readonly state?: Root | undefined;
  readonly signatures?: number | undefined;
  readonly witnesses?: readonly string[] | undefined;
  /** The text of a C2SP `tlog-policy`, which applies in addition to the voters' majority. */
  readonly policy?: string | undefined;
  readonly transaction?: Transaction | undefined;
  readonly writerLists?: readonly WriterList[] | undefined;
}

/** The writer of a proven transaction, and what ties its organization's file to the ledger. */
export interface AttributedWriter extends Writer {
  /**
   * The organization's orderer that endorses the file's administrator, and the verified config block
   * that lists this orderer. If null, anyone could have written the file, so confirm `fingerprint`.
   */
  readonly endorsedBy: { readonly orderer: string; readonly block: number } | null;
}

/** The signer and the time of a valid signature on a checkpoint. */
export interface ProofSignature {
  /** `cairn/<orderer>`, or the name of a witness. */
  readonly name: string;
  readonly timestampMs: number;
}

/** The facts that a valid proof establishes. Hashes are lowercase hex. */
export interface VerifiedProof {
  readonly channel: string;
  readonly channelId: string;
  readonly id: string;
  readonly block: number;
  readonly index: number;
  readonly blockHash: string;
  /** The block's timestamp, according to the orderer that created it. */
  readonly timestampMs: number;
  /**
   * A time by which the block existed. If a majority of voters is honest, at least one honest voter
   * attests to this time. Null if there are too few signatures, which can happen if the proof uses
   * the trusted state's own checkpoint.
   */
  readonly existedAtMs: number | null;
  /**
   * A time by which the block existed according to the required witnesses, which the voters cannot
   * choose. Null if the proof was accepted without relying on an outside witness.
   */
  readonly witnessedAtMs: number | null;
  readonly payload: Uint8Array;
  /** The author's key (`U...`) if the transaction has a valid signature; otherwise null. */
  readonly author: string | null;
  /** Present if organizations' files were given. Null if none of them names the author. */
  readonly writer?: AttributedWriter | null;
  /** Number of blocks that the checkpoint covers. */
  readonly height: number;
  readonly voters: readonly ProofSignature[];
  /** The listed witnesses that have signed. The channel's own orderers are never among them. */
  readonly witnesses: readonly ProofSignature[];
  /**
   * What an attacker would need in order to forge this proof: the signing keys of `keys` voters,
   * out of the `voters` in config block `block`. Null if the proof uses the trusted state's own
   * checkpoint, in which case stolen keys cannot forge it.
   */
  readonly restsOn: {
    readonly keys: number;
    readonly voters: number;
    readonly block: number;
  } | null;
}

export const checkProof = (text: string, options: ProofOptions): VerifiedProof | LedgerError =>
  attempt(() => check(text, options));

function check(text: string, options: ProofOptions): VerifiedProof {
  const { crypto, genesis, state, writerLists } = options;
  const first = orThrow(trustGenesis(crypto, genesis));
  const policy = options.policy === undefined ? null : orThrow(parsePolicy(crypto, options.policy));
  const proof = orThrow(parseProof(crypto, text));
  const { checkpoint } = proof;
  const { transaction, position, handovers } = orThrow(
    checkPosition(crypto, proof, first, options.transaction),
  );
  if (!isInTree(crypto, proof, asHash(fromHex(position.blockHash)))) {
    throw alteredError(`the checkpoint covers a different block ${position.block}`);
  }
  const certified = certify(options, first, handovers, checkpoint, transaction);
  const trusts = [first, state?.trust ?? first, certified.trust];
  const { id, payload, author } = transaction;
  const isSigned = authorsOf(crypto).isSigned(transaction, first.channelId);
  const authorKey = author && isSigned ? encodeKey(author) : null;
  // With a trusted state, keys that were replaced earlier can endorse nothing either.
  const anchors = [state?.trust ?? first, certified.trust];
  return {
    channel: first.config.channel,
    channelId: toHex(first.channelId),
    id,
    ...position,
    existedAtMs: existedAtMs(certified),
    payload,
    author: authorKey,
    ...(writerLists && { writer: attribute(crypto, authorKey, writerLists, anchors) }),
    height: checkpoint.size,
    voters: certified.cosignatures.map(signatureOf),
    ...checkWitnesses(options, policy, checkpoint, trusts),
    restsOn: certified.weakest && keysIn(certified.weakest),
  };
}

function attribute(
  crypto: Crypto,
  author: string | null,
  lists: readonly WriterList[],
  trusts: readonly Trust[],
): AttributedWriter | null {
  const writer = author === null ? undefined : orThrow(writersByKey(crypto, lists)).get(author);
  if (writer === undefined) return null;
  const list = lists.find(({ organization }) => organization === writer.organization)!;
  for (const { config, number: block } of trusts) {
    const orderer = findEndorser(crypto, list, config);
    if (orderer !== null) return { ...writer, endorsedBy: { orderer, block } };
  }
  return { ...writer, endorsedBy: null };
}

export interface IncludedTransaction {
  readonly transaction: Transaction;
  readonly position: TransactionPosition;
  /** The handovers in the proof, which have not been verified. */
  readonly handovers: readonly string[];
}

/**
 * Verifies the links from the transaction to the header in the proof. The caller must verify that
 * the voters certified that header. `channel` only identifies the channel.
 */
export function checkPosition(
  crypto: Crypto,
  proof: ParsedProof,
  channel: Trust,
  given?: Transaction,
): IncludedTransaction | LedgerError {
  const { content } = proof;
  if (content.kind !== 'transaction') return invalidProof('it proves a block, not a transaction');
  return attempt(() => {
    const { bytes, transaction } = transactionIn(content, given);
    const position = verifiedPositionOf(crypto, proof, content, bytes, channel);
    return { transaction, position, handovers: content.handovers };
  });
}

/** Describes the trust assumption of a proof in human-readable form. */
export function describeTrustBasis({ restsOn }: Pick<VerifiedProof, 'restsOn'>): string {
  if (restsOn === null)
    return 'the tree of your trusted state, and therefore on the source of that state';
  const { keys, voters, block } = restsOn;
  if (voters === 1) return `1 key, which belongs to the only voter of block ${block}`;
  return `${keys} keys, a majority of the ${voters} voters of block ${block}`;
}

function transactionIn({ transaction: bytes }: TransactionContent, given?: Transaction) {
  const expected = given && encodeTransaction(given);
  if (bytes === null) {
    if (given && expected) return { bytes: expected, transaction: given };
    throw invalidProof('the file omits the transaction, which must be provided separately');
  }
  if (expected && !equalBytes(bytes, expected)) {
    throw invalidProof('it contains a different transaction from the one provided');
  }
  return { bytes, transaction: orThrow(decodeTransaction(bytes)) };
}

type TransactionPosition = Pick<VerifiedProof, 'block' | 'index' | 'blockHash' | 'timestampMs'>;

function verifiedPositionOf(
  crypto: Crypto,
  proof: ParsedProof,
  { header: bytes, position, path }: TransactionContent,
  transaction: Uint8Array,
  trust: Trust,
): TransactionPosition {
  const header = orThrow(decodeHeader(bytes));
  const isInBlock = verifyInclusion(crypto, {
    leaf: leafHash(crypto, transaction),
    index: position,
    treeSize: header.transactionCount,
    proof: path,
    root: header.transactionsRoot,
  });
  if (!isInBlock) throw alteredError(`the transaction is not in block ${header.number}`);
  if (header.number !== proof.number) {
    throw alteredError(
      `it specifies block ${proof.number}, but contains the header of block ${header.number}`,
    );
  }
  const hash = blockHash(crypto, bytes);
  const belongs = isZero(header.channelId) ? hash : header.channelId;
  if (!equalBytes(belongs, trust.channelId)) throw wrongChannel(proof, belongs, trust);
  const { number: block, timestampMs } = header;
  return { block, index: position, blockHash: toHex(hash), timestampMs };
}

function certify(
  { crypto, signatures, state }: ProofOptions,
  genesis: Trust,
  handovers: readonly string[],
  checkpoint: SignedCheckpoint,
  { id }: Transaction,
): Certified {
  const from = (root: Root) =>
    runWalk(handovers, walkHandovers(crypto, root, checkpoint, signatures));
  const first: Root = { trust: genesis, checkpoint: null };
  const certified = from(state ?? first);
  if (!(certified instanceof LedgerError)) return certified;
  if (certified.code === 'BAD_COSIGNATURE') throw alteredProof(certified.code, certified.message);
  const isOfState = certified.code === 'TWO_HISTORIES' || certified.code === 'BAD_STATE';
  if (state === undefined || isOfState || from(first) instanceof LedgerError) throw certified;
  // The id comes from an untrusted proof, so include it in the command only if it is shell-safe.
  const typed = /^\w[\w.:-]*$/.test(id) ? id : 'ID';
  const renew = `cairn prove ${typed} -c ${genesis.config.channel}`;
  throw new LedgerError(
    'OLD_KEYS',
    `the keys that signed this proof cannot be reached from your trusted state. If those keys were replaced, the proof may be forged. Request a new proof: \`${renew} --state FILE --out FILE\``,
    renew,
  );
}

function existedAtMs({ trust: { cosigners }, cosignatures }: Certified): number | null {
  const times = cosignatures.map(({ timeS }) => timeS).sort((left, right) => left - right);
  const timeS = times[majorityOf(cosigners.length) - 1];
  return timeS === undefined ? null : upperBoundMs(timeS);
}

/** Rounds up, because a signature's timestamp is truncated to whole seconds. */
const upperBoundMs = (timeS: number): number => (timeS + 1) * 1000;

const keysIn = ({ cosigners: { length }, number }: Trust) => ({
  keys: majorityOf(length),
  voters: length,
  block: number,
});

/** Applies the list of witnesses and the policy. `trusts` supply the keys of the orderers. */
function checkWitnesses(
  { crypto, witnesses = [] }: ProofOptions,
  policy: Policy | null,
  checkpoint: SignedCheckpoint,
  trusts: readonly Trust[],
): Pick<VerifiedProof, 'witnesses' | 'witnessedAtMs'> {
  const required = witnessesOf(crypto, checkpoint, witnesses);
  const listed = policy === null ? [] : orThrow(checkPolicy(crypto, policy, checkpoint));
  const ownKeys = [
    ...trusts.flatMap(({ config }) => [...config.members, ...config.nodes].map(({ key }) => key)),
    ...(policy?.logs ?? []).map(({ verifier }) => encodeKey(verifier.publicKey)),
  ];
  const isOutside = ({ name, publicKey }: Cosignature): boolean =>
    !isCosignerName(name) && !ownKeys.includes(encodeKey(publicKey));
  // A policy may list voters. Their signatures count toward its quorum, but the operator could have
  // given them any date, so they get the earliest one.
  const dated = listed.map((each) => (isOutside(each) ? each : { ...each, timeS: 0 }));
  const times = required.filter(isOutside).map(({ timeS }) => timeS);
  const timeS = Math.max((policy && quorumTimeS(policy, dated)) ?? 0, ...times);
  return {
    witnesses: onePerKey([...required, ...listed].filter(isOutside)).map(signatureOf),
    witnessedAtMs: timeS === 0 ? null : upperBoundMs(timeS),
  };
}

const onePerKey = (all: readonly Cosignature[]): Cosignature[] =>
  all.filter(
    (each, at) => at === all.findIndex(({ publicKey }) => equalBytes(publicKey, each.publicKey)),
  );

function witnessesOf(
  crypto: Crypto,
  checkpoint: SignedCheckpoint,
  witnesses: readonly string[],
): Cosignature[] {
  const cosigners = witnesses.map((text): Cosigner => {
    const { name, type, publicKey } = orThrow(parseNoteKey(crypto, text));
    if (type === signatureTypes.cosignature) {
      return { name, verifier: crypto.createVerifier(publicKey) };
    }
    throw new LedgerError('BAD_KEY', `the key of ${name} is not a witness key`);
  });
  const found = onePerKey(orThrow(witnessCosignaturesOf(crypto, checkpoint, cosigners)));
  // Compare keys too, because witnesses choose their own names and two might choose the same name.
  const hasSigned = ({ name, verifier }: Cosigner): boolean =>
    found.some((each) => each.name === name && equalBytes(each.publicKey, verifier.publicKey));
  const missing = cosigners.find((each) => !hasSigned(each));
  if (missing === undefined) return found;
  throw new LedgerError('TOO_FEW_SIGNATURES', `the witness ${missing.name} has not signed it`);
}

const signatureOf = ({ name, timeS }: Cosignature): ProofSignature => ({
  name,
  timestampMs: timeS * 1000,
});

function wrongChannel(
  proof: ParsedProof,
  id: Uint8Array,
  { channelId, config }: Trust,
): LedgerError {
  const origin = parseOrigin(proof.checkpoint.origin);
  const channel = origin instanceof LedgerError ? 'another channel' : origin.channel;
  return invalidProof(
    `it is for ${channel} with channel id ${toHex(id)}, but the genesis block provided is for ${config.channel} with id ${toHex(channelId)}. Use the genesis block of the proof's channel`,
  );
}
