/** `cairn verify --proof` and `--evidence`: offline verification of files from other parties. */
import { type VerifiedProof, verifyEvidence, verifyProof } from '@cairn/client/verification';
import {
  type Checkpoint,
  describeTrustBasis,
  LedgerError,
  orThrow,
  parseProof,
  readableText,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import {
  type CommandError,
  formatCount,
  readTextOrFail,
  usageError,
  verificationFailed,
} from '@cairn/toolkit';
import type { Receipt } from '@cairn/transport';
import { quoteForShell, type Result } from '../framework/command.ts';
import {
  genesisSourceOf,
  policyFileError,
  readGenesis,
  readPolicy,
  readStateFile,
  requireKind,
  type TrustInput,
} from '../given-file.ts';
import { clip, tick } from '../terminal/present.ts';
import { warningLine } from '../terminal/terminal.ts';
import {
  type AuthorInput,
  authorFacts,
  authorWarnings,
  readOrganizations,
  requireWriter,
} from './author.ts';

export interface ProofInput extends TrustInput, AuthorInput {
  readonly signatures?: number | undefined;
  readonly witnesses?: readonly string[] | undefined;
  readonly policy?: string | undefined;
}

/** The channel name comes from an untrusted proof, so it is echoed only if it is shell-safe. */
function genesisMissingError(proof: string, directory: string): CommandError {
  const [, channel = 'CHANNEL'] = /^cairn\/([\w.-]+)\/[0-9a-f]{64}$/m.exec(proof) ?? [];
  const { file, command } = genesisSourceOf(directory, channel);
  const source = command === null ? '' : `; create that file with "${command}"`;
  return usageError(
    `--genesis is missing. A proof is verified against the genesis block. Add "--genesis ${file}"${source}.`,
  );
}

/** Adds advice to a verification error if different input files could resolve it. */
function withAdvice(
  error: unknown,
  path: string,
  proof: string,
  { state, signatures, policy }: ProofInput,
): unknown {
  if (!(error instanceof Error && error.cause instanceof LedgerError)) return error;
  const { message, cause } = error;
  switch (cause.code) {
    // After `cairn recover`, checkpoints belong to a new history whose voters cannot be derived
    // from the genesis block alone.
    case 'OTHER_HISTORY':
      return verificationFailed(
        `${message} If the channel was recovered, ask an administrator for the latest output of "cairn channel info --state" and pass it with --state.`,
      );
    case 'BAD_POLICY':
      return policyFileError(policy!, cause);
    case 'OLD_KEYS': {
      const files = `--state ${quoteForShell(state ?? 'FILE')} --out ${quoteForShell(path)}`;
      return verificationFailed(
        `The keys that signed this proof cannot be reached from your trusted state. If those keys were replaced, the proof may be forged. Request a new proof: \`${cause.detail} ${files}\`.`,
      );
    }
    // --signatures can be too high for two reasons: the file has fewer signatures, or some signers
    // joined later and are counted only with a newer trusted state.
    case 'TOO_FEW_SIGNATURES': {
      if (signatures === undefined) return error;
      const signed = new Set(proof.match(/^\u2014 cairn\/[^/\s]+ /gm)).size;
      if (signed < signatures) {
        return verificationFailed(
          `${message} The file has the signatures of ${formatCount(signed, 'voter')}, so --signatures can be ${signed} at most.`,
        );
      }
      if (state !== undefined) return error;
      return verificationFailed(
        `${message} To count voters that joined later, pass --state with newer output from "cairn channel info --state".`,
      );
    }
    default:
      return error;
  }
}

export function verifyProofFile(path: string, input: ProofInput): Result {
  const { genesis, signatures, witnesses = [], policy } = input;
  requireKind(path, 'proof');
  const proof = readTextOrFail(path);
  if (genesis === undefined) throw genesisMissingError(proof, input.dir);
  const state = readStateFile(input.state);
  const options = { genesis: readGenesis(genesis).bytes, witnesses, crypto: nodeCrypto };
  const organizations = readOrganizations(input);
  const given = {
    ...(organizations.texts.length > 0 && { organizations: organizations.texts }),
    ...(signatures !== undefined && { signatures }),
    ...(state && { state }),
    ...(policy !== undefined && { policy: readPolicy(policy).text }),
  };
  let found: VerifiedProof;
  try {
    found = verifyProof(proof, { ...options, ...given });
  } catch (error) {
    throw withAdvice(error, path, proof, input);
  }
  requireWriter(found, input);
  const { id, index, block, channel } = found;
  const payload = Buffer.from(found.payload).toString('base64');
  const facts = factsOf(found, policy).map(
    ([name, value]) => `  ${name.padEnd(LABEL_WIDTH)}${value.replaceAll('\n', `\n${INDENT}`)}`,
  );
  return {
    json: { valid: true, ...found, payload },
    text: [`${tick} ${id} is transaction ${index} of block ${block} of ${channel}.`, ...facts],
    notes: [...organizations.warnings, ...authorWarnings(found)].map(warningLine),
  };
}

/**
 * Verifies a proof that an archive must contain. The proof only adds a requirement, and the archive
 * is verified against the trusted state, so the proof may be signed with keys from before that state.
 */
export function readProofForArchive(
  path: string,
  genesis: Uint8Array,
  state: string | undefined,
  input: ProofInput,
): VerifiedProof & { readonly checkpoint: Checkpoint } {
  requireKind(path, 'proof');
  const proof = readTextOrFail(path);
  const options = { genesis, crypto: nodeCrypto };
  let found: VerifiedProof;
  try {
    found = verifyProof(proof, { ...options, ...(state && { state }) });
  } catch (error) {
    const { cause } = error as Error;
    const hasOldKeys = cause instanceof LedgerError && cause.code === 'OLD_KEYS';
    if (!hasOldKeys) throw withAdvice(error, path, proof, input);
    found = verifyProof(proof, options);
  }
  return { ...found, checkpoint: orThrow(parseProof(nodeCrypto, proof)).checkpoint };
}

export const OTHER_HISTORY = Symbol('The proof was signed after a recovery.');

/**
 * Checks the proof embedded in a receipt, which its owner also relies on. Returns the first fault,
 * null if there is none, or `OTHER_HISTORY` if the proof cannot be checked.
 */
export function checkEmbeddedProof(receipt: Receipt, genesis: Uint8Array) {
  const { id, block, index, blockHash, proof } = receipt;
  try {
    const found = verifyProof(proof ?? '', { genesis, crypto: nodeCrypto });
    const isSame = found.id === id && found.blockHash === blockHash && found.index === index;
    return isSame
      ? null
      : `its proof is for ${found.id}, transaction ${found.index} of block ${found.block}, not transaction ${index} of block ${block}`;
  } catch (error) {
    const { cause, message } = error as Error;
    if (!(cause instanceof LedgerError)) return message.replace(/\.$/, '');
    // After a recovery, the signers can be verified only with a trusted state.
    return cause.code === 'OTHER_HISTORY'
      ? OTHER_HISTORY
      : `its proof is not valid: ${cause.message}`;
  }
}

const LABEL_WIDTH = 12;
const INDENT = ' '.repeat(2 + LABEL_WIDTH);

function factsOf(
  proof: VerifiedProof,
  policy?: string,
): (readonly [name: string, value: string])[] {
  const { payload, voters, witnesses, channelId } = proof;
  const names = [...voters, ...witnesses].map(({ name }) => name.replace(/^cairn\//, ''));
  const caveat = proof.witnessedAtMs === null ? ', but without relying on an outside witness' : '';
  return [
    ['payload', payloadText(payload)],
    ...authorFacts(proof),
    ['time', timeText(proof)],
    ['signed by', names.join(', ') || 'nobody'],
    ...(policy === undefined ? [] : [['policy', `${policy} is met${caveat}`] as const]),
    ['based on', describeTrustBasis(proof)],
    ['channel id', channelId],
  ];
}

const PAYLOAD_SHOWN_MAX = 2_000;

function payloadText(payload: Uint8Array): string {
  const text = readableText(payload)?.replaceAll('\r\n', '\n');
  if (text === undefined)
    return `${formatCount(payload.length, 'byte')} of binary data; use --json to get the payload`;
  if (text.length <= PAYLOAD_SHOWN_MAX) return text;
  return `${clip(text, PAYLOAD_SHOWN_MAX)}\n(${formatCount(payload.length, 'byte')}; use --json for the full payload)`;
}

/** The clock skew that is tolerated between honest orderers. */
const CLOCK_SKEW_TOLERANCE_MS = 10_000;

/**
 * Formats the transaction's times, starting with the one that the operator can influence least. The
 * block timestamp comes from a single orderer, whereas signatures prove only that the block existed
 * before a certain time.
 */
function timeText({ timestampMs, existedAtMs, witnessedAtMs }: VerifiedProof): string {
  const bounds = Object.entries({ witnesses: witnessedAtMs, voters: existedAtMs });
  const proved = bounds.flatMap(([signers, timeMs]) =>
    timeMs === null
      ? []
      : `before ${new Date(timeMs).toISOString()}, by the clocks of the ${signers}`,
  );
  if (
    bounds.every(([, timeMs]) => timeMs === null || timestampMs < timeMs + CLOCK_SKEW_TOLERANCE_MS)
  ) {
    proved.push(`${new Date(timestampMs).toISOString()}, according to a single orderer`);
  }
  return proved.join('\n');
}

export function verifyEvidenceFile(path: string, input: TrustInput): Result {
  const isKnown = input.genesis !== undefined;
  requireKind(path, 'evidence');
  const state = readStateFile(input.state);
  if (!isKnown && state !== undefined) {
    throw usageError('--genesis is missing. --state requires the genesis block.');
  }
  const genesis = isKnown && { genesis: readGenesis(input.genesis).bytes };
  const options = { crypto: nodeCrypto, ...genesis, ...(state && { state }) };
  const found = verifyEvidence(readTextOrFail(path), options);
  const { kind, of, height, liars, others } = found;
  const what = kind === 'fork' ? 'two histories' : 'two blocks at the same height';
  const conclusion = isKnown ? 'The evidence is valid' : 'These keys signed conflicting statements';
  const lineOf = (side: string) => (signer: { readonly name: string; readonly key: string }) =>
    isKnown
      ? `  ${signer.name.replace(/^cairn\//, '')} ${side} (${signer.key})`
      : `  ${signer.key} ${side}`;
  const text = [
    `${conclusion}: ${what} of ${of} were signed.`,
    `They differ within the first ${formatCount(height, 'block')}.`,
    ...liars.map(lineOf('signed both')),
    ...others.map(lineOf('signed one')),
  ];
  if (!isKnown) {
    text.push('Anyone can generate such keys. Add "--genesis FILE" to identify their owners.');
  }
  return { json: { valid: true, signersVerified: isKnown, ...found }, text };
}
