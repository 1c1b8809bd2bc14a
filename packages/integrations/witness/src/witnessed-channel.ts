/**
 * Witnesses one channel: a light client that cosigns the checkpoints it has verified.
 *
 *   <channel>-<channel id>.json       light client state and the latest cosigned checkpoint
 *   <channel>-<channel id>.signed     marks that the state was saved, so that its loss is noticed
 *   <channel>-<channel id>.evidence   evidence of a fork; nothing is signed while it exists
 *
 * To collect outside cosignatures after a recovery, the new origin gets `.json` and `.signed` files
 * of its own, whose names end with the origin's hash.
 *
 * Invariants: a signature is served only after it is on disk. A later signature never has a smaller
 * size, an earlier time or a different history.
 */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { TreeSource } from '@cairn/client/internal';
import { ForkError, type LightClient } from '@cairn/client/verification';
import {
  assert,
  type Cosignature,
  type Cosigner,
  cosign,
  cosignaturesOf,
  equalBytes,
  formatCheckpoint,
  formatNote,
  keyIdOf,
  LedgerError,
  type NoteSignature,
  noteSignatureOf,
  orThrow,
  parseCheckpoint,
  type SignedCheckpoint,
  signatureTypes,
  toHex,
  utf8,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { writeFile } from '@cairn/platform/files';
import {
  type CommandError,
  parseJsonFile,
  readTextOrFail,
  rejected,
  verificationFailed,
} from '@cairn/toolkit';
import { cairnError } from '@cairn/transport';
import { z } from 'zod';
import { RESERVED_NAME_PREFIX, type WitnessKey } from './witness-key.ts';

export interface WitnessedChannelOptions {
  readonly channel: string;
  readonly channelId: string;
  readonly directory: string;
  readonly key: WitnessKey;
  /** The origin to follow, even if the saved state has another. By default, the saved origin. */
  readonly origin?: string | undefined;
  /** True if the witness was first started without a trusted state. */
  readonly beginsAtGenesis: boolean;
  /**
   * Opens a light client from saved state. With null, starts from the given trusted state or from
   * the genesis block.
   */
  readonly openLight: (state: string | null) => LightClient | Promise<LightClient>;
}

interface CosignedCheckpoint {
  readonly checkpoint: SignedCheckpoint;
  readonly own: Cosignature;
}

const stateSchema = z.object({
  version: z.literal(1),
  light: z.string(),
  checkpoint: z.string(),
});

export class WitnessedChannel {
  readonly #options: WitnessedChannelOptions;
  readonly #light: LightClient;
  readonly #stateFile: string;
  readonly #markerFile: string;
  readonly #evidenceFile: string;
  /** True if the key has signed another origin of this channel. */
  readonly #isRecovered: boolean;
  /** Null until a checkpoint has been signed with this key. */
  #signed: CosignedCheckpoint | null = null;
  /** The last verified checkpoint, kept so that each checkpoint is signed only once. */
  #source = '';
  /**
   * The keys of the genesis voters, if this witness starts from the genesis block. Otherwise null.
   */
  #firstKeys: string | null = null;
  /** The content of the state file when this process last read or wrote it. */
  #stateText: string | null = null;

  private constructor(options: WitnessedChannelOptions, light: LightClient, files: string) {
    this.#options = options;
    this.#light = light;
    this.#stateFile = `${files}.json`;
    this.#markerFile = `${files}.signed`;
    this.#evidenceFile = `${filesOf(options)}.evidence`;
    this.#isRecovered = files !== filesOf(options);
  }

  static async open(
    options: WitnessedChannelOptions,
    files = filesOf(options),
  ): Promise<WitnessedChannel> {
    const { origin, key, openLight } = options;
    const path = `${files}.json`;
    if (!existsSync(path)) {
      if (existsSync(`${files}.signed`)) throw damaged(`${path} is missing.`);
      const light = await openLight(null);
      const begun = new WitnessedChannel(options, light, files);
      if (options.beginsAtGenesis) begun.#firstKeys = keysOf(light);
      return begun;
    }
    const text = readTextOrFail(path);
    const state = parseJsonFile(path, text, stateSchema, damaged);
    const checkpoint = parseCheckpoint(state.checkpoint);
    if (checkpoint instanceof LedgerError) throw damaged(`${path}: ${checkpoint.message}.`);
    if (origin !== undefined && origin !== checkpoint.origin) {
      return await WitnessedChannel.open(options, `${files}-${historyHashOf(origin)}`);
    }
    const opened = new WitnessedChannel(options, await openLight(state.light), files);
    opened.#stateText = text;
    const verifier = nodeCrypto.createVerifier(key.signer.publicKey);
    // There is no valid signature by this key if the witness's key was lost and regenerated.
    const own = cosignatureOf({ name: key.name, verifier }, checkpoint);
    if (own !== null) opened.#signed = { checkpoint, own };
    return opened;
  }

  /** The latest checkpoint that this witness has signed and saved to disk. */
  get signed(): SignedCheckpoint | null {
    return this.#signed?.checkpoint ?? null;
  }

  /**
   * `signed`, for publication. Clients trust this key to sign a single history of a channel, so its
   * signature is withheld from a history that began with a later recovery.
   */
  get published(): SignedCheckpoint | null {
    const { signed } = this;
    if (signed === null || !this.#isRecovered) return signed;
    const signatures = signed.signatures.filter(({ name }) =>
      name.startsWith(RESERVED_NAME_PREFIX),
    );
    return { ...signed, signatures };
  }

  get tree(): TreeSource {
    return this.#light.tree;
  }

  /**
   * Verifies and signs the latest checkpoint. Rejects with the same errors as `LightClient.update`.
   */
  async update(): Promise<void> {
    if (existsSync(this.#evidenceFile)) throw this.#forkError();
    await this.#light.update().catch((error: unknown) => {
      if (!(error instanceof ForkError)) throw error;
      writeFile(this.#evidenceFile, error.evidence);
      throw this.#forkError(error);
    });
    if (this.#firstKeys !== null) this.#requireGenesisVoters(this.#firstKeys);
    const checkpoint = this.#light.checkpoint!;
    const source = formatNote(checkpoint);
    if (source !== this.#source) this.#sign(checkpoint);
    this.#source = source;
  }

  /**
   * Requires a trusted state once the voters have changed. Retired keys could otherwise lead a new
   * witness from the genesis block onto a forged history.
   */
  #requireGenesisVoters(keys: string): void {
    const { channel } = this.#options;
    if (this.#signed !== null || keysOf(this.#light) === keys) return;
    const message = `The voters of ${channel} have changed since the genesis block, so a new witness needs --state FILE. An administrator can create the file with \`cairn channel info -c ${channel} --state\`.`;
    throw cairnError('PIN_NEEDED', { channel, message });
  }

  #forkError(cause?: ForkError): Error {
    const { channel } = this.#options;
    const message = `${channel}: a majority of the voters signed two histories that conflict. The evidence is in ${this.#evidenceFile}. The witness will not sign while that file exists.`;
    return cairnError('FORKED', { channel, message }, cause);
  }

  #sign(checkpoint: SignedCheckpoint): void {
    const { key } = this.#options;
    const before = this.#signed;
    if (before !== null) requireLater(before.checkpoint, checkpoint);
    // If the clock was set back, the new signature must still not be older than the last one.
    const timeS = Math.max(Math.floor(Date.now() / 1000), before?.own.timeS ?? 0);
    const own = cosign(key.signer, key.name, checkpoint, timeS);
    // Keep the signatures of both the old and the new voters, because during a membership change
    // clients may know either set.
    const { certifiedTrust, trust } = this.#light;
    const cosigners = [...certifiedTrust.cosigners, ...trust.cosigners];
    const lines = [...verifiedSignatures(cosigners, checkpoint), noteSignatureOf(nodeCrypto, own)];
    const note = formatCheckpoint(checkpoint, lines);
    const text = `${JSON.stringify({ version: 1, light: this.#light.state, checkpoint: note })}\n`;
    this.#requireSoleWriter();
    writeFile(this.#stateFile, text);
    this.#stateText = text;
    this.#signed = { checkpoint: orThrow(parseCheckpoint(note)), own };
    if (!existsSync(this.#markerFile)) writeFile(this.#markerFile, `${key.vkey}\n`);
  }

  /**
   * Detects a second process with the same key, which could concurrently sign a checkpoint of a
   * different size.
   */
  #requireSoleWriter(): void {
    const present = existsSync(this.#stateFile) ? readTextOrFail(this.#stateFile) : null;
    if (present === this.#stateText) return;
    throw rejected(
      `Another process changed ${this.#stateFile}, so nothing was signed. Stop the other witness and restart this one.`,
    );
  }
}

const filesOf = ({ directory, channel, channelId }: WitnessedChannelOptions): string =>
  join(directory, `${channel}-${channelId}`);

/** Returns the last part of an origin: the hash of the block that begins its history. */
export const historyHashOf = (origin: string): string => origin.slice(origin.lastIndexOf('/') + 1);

const keysOf = ({ trust }: LightClient): string =>
  trust.cosigners
    .map(({ verifier }) => toHex(verifier.publicKey))
    .toSorted()
    .join();

function requireLater(before: SignedCheckpoint, next: SignedCheckpoint): void {
  assert(next.origin === before.origin, 'a witness signs one history of a channel');
  assert(next.size >= before.size, 'a witness never signs a smaller size');
  const isSame = next.size > before.size || equalBytes(next.root, before.root);
  assert(isSame, 'a witness signs one root for each size');
}

/**
 * Returns the valid signatures of the log and the voters. Drops any other lines, which a server
 * could have added.
 */
function verifiedSignatures(
  cosigners: readonly Cosigner[],
  checkpoint: SignedCheckpoint,
): NoteSignature[] {
  const { origin: name, signatures, text } = checkpoint;
  const log = signatures.filter((line) =>
    cosigners.some(({ verifier }) => {
      const { publicKey } = verifier;
      const keyId = keyIdOf(nodeCrypto, { name, type: signatureTypes.log, publicKey });
      const isOwn = line.name === name && equalBytes(line.keyId, keyId);
      return isOwn && verifier.verify(utf8(text), line.signature);
    }),
  );
  const voters = new Map<string, NoteSignature>();
  for (const cosigner of cosigners) {
    const found = cosignatureOf(cosigner, checkpoint);
    if (found !== null) voters.set(toHex(found.publicKey), noteSignatureOf(nodeCrypto, found));
  }
  return [...log.slice(0, 1), ...voters.values()];
}

/** Returns the cosigner's valid signature of this checkpoint, or null. */
function cosignatureOf(cosigner: Cosigner, checkpoint: SignedCheckpoint): Cosignature | null {
  const found = cosignaturesOf(nodeCrypto, checkpoint, [cosigner]);
  return found instanceof LedgerError ? null : (found[0] ?? null);
}

const damaged = (fault: string): CommandError =>
  verificationFailed(
    `${fault} The witness cannot tell what it has already signed. Start over with a different --data directory, which generates a new key.`,
  );
