/**
 * One channel of a witness: a light client that signs what it has verified.
 *
 *   <channel>-<channel id>.json       state of the light client, and the newest checkpoint that was signed
 *   <channel>-<channel id>.evidence   of a fork; while it exists, nothing is signed
 *
 * Invariants: a signature leaves only after it is on disk. A later signature never has a smaller size, an
 * earlier time, or another history.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { type CertifiedHead, ForkError, type LightClient } from '@cairn/client/verification';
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
import {
  type CommandError,
  parseJsonFile,
  readTextOrFail,
  refused,
  verificationFailed,
  writeDurably,
} from '@cairn/toolkit';
import { cairnError } from '@cairn/transport';
import { z } from 'zod';
import type { WitnessKey } from './witness-key.ts';

export interface WitnessedChannelOptions {
  readonly channel: string;
  readonly channelId: string;
  readonly directory: string;
  readonly key: WitnessKey;
  /** No state was given for the first start. */
  readonly beginsAtGenesis: boolean;
  /** Goes on from the state of an earlier one; null: from what was given, or from block 0. */
  readonly openLight: (state: string | null) => LightClient | Promise<LightClient>;
  /** Unix time in milliseconds. */
  readonly now: () => number;
}

interface Signed {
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
  readonly #evidenceFile: string;
  /** Null until a checkpoint was signed with this key. */
  #signed: Signed | null = null;
  /** The checkpoint as it was verified; it is signed once. */
  #source = '';
  /** Keys of the voters in block 0, where this witness begins; null if it begins later. */
  #firstKeys: string | null = null;
  /** What this process read or wrote last. */
  #stateText: string | null = null;

  private constructor(options: WitnessedChannelOptions, light: LightClient, files: string) {
    this.#options = options;
    this.#light = light;
    this.#stateFile = `${files}.json`;
    this.#evidenceFile = `${files}.evidence`;
  }

  static async open(options: WitnessedChannelOptions): Promise<WitnessedChannel> {
    const { directory, channel, channelId, key, openLight } = options;
    const files = join(directory, `${channel}-${channelId}`);
    const path = `${files}.json`;
    if (!existsSync(path)) {
      const light = await openLight(null);
      const begun = new WitnessedChannel(options, light, files);
      if (options.beginsAtGenesis) begun.#firstKeys = keysOf(light);
      return begun;
    }
    const text = readTextOrFail(path);
    const state = parseJsonFile(path, text, stateSchema, damaged);
    const checkpoint = parseCheckpoint(state.checkpoint);
    if (checkpoint instanceof LedgerError) throw damaged(`${path}: ${checkpoint.message}.`);
    const opened = new WitnessedChannel(options, await openLight(state.light), files);
    opened.#stateText = text;
    const verifier = nodeCrypto.createVerifier(key.signer.publicKey);
    // Null after the loss of the key.
    const own = cosignatureOf({ name: key.name, verifier }, checkpoint);
    if (own !== null) opened.#signed = { checkpoint, own };
    return opened;
  }

  /** The newest checkpoint with the signature of this witness, which is on disk. */
  get signed(): SignedCheckpoint | null {
    return this.#signed?.checkpoint ?? null;
  }

  /** Verifies and signs the newest checkpoint. Rejects as `LightClient.update` does. */
  async update(): Promise<CertifiedHead> {
    const { channel } = this.#options;
    if (existsSync(this.#evidenceFile)) {
      throw cairnError('FORKED', { channel, message: this.#forkedSentence() });
    }
    const head = await this.#light.update().catch((error: unknown) => {
      if (!(error instanceof ForkError)) throw error;
      writeDurably(this.#evidenceFile, error.evidence);
      throw cairnError('FORKED', { channel, message: this.#forkedSentence() }, error);
    });
    if (this.#firstKeys !== null) this.#requireFirst(this.#firstKeys);
    const checkpoint = this.#light.checkpoint!;
    const source = formatNote(checkpoint);
    if (source !== this.#source) this.#sign(checkpoint);
    this.#source = source;
    return head;
  }

  /** Keys that were replaced could lead a new witness from block 0 to another history. */
  #requireFirst(keys: string): void {
    const { channel } = this.#options;
    if (this.#signed !== null || keysOf(this.#light) === keys) return;
    const message = `${channel} has exchanged voters since block 0, so a new witness begins with --state FILE: an administrator's \`cairn channel info -c ${channel} --state\` writes it.`;
    throw cairnError('PIN_NEEDED', { channel, message });
  }

  #forkedSentence(): string {
    return `${this.#options.channel}: a majority of its voters signed two histories. Nothing more is signed while ${this.#evidenceFile} exists, which proves it.`;
  }

  #sign(checkpoint: SignedCheckpoint): void {
    const { key, now } = this.#options;
    const before = this.#signed;
    if (before !== null) requireLater(before.checkpoint, checkpoint);
    // A clock that was set back must not make this statement older than the last one.
    const timeS = Math.max(Math.floor(now() / 1000), before?.own.timeS ?? 0);
    const own = cosign(key.signer, key.name, checkpoint, timeS);
    // While voters are exchanged, some clients know the previous ones, and some the next.
    const { certifiedTrust, trust } = this.#light;
    const cosigners = [...certifiedTrust.cosigners, ...trust.cosigners];
    const note = formatCheckpoint(checkpoint, [
      ...verifiedLines(cosigners, checkpoint),
      noteSignatureOf(nodeCrypto, own),
    ]);
    const text = `${JSON.stringify({ version: 1, light: this.#light.state, checkpoint: note })}\n`;
    this.#requireAlone();
    writeDurably(this.#stateFile, text);
    this.#stateText = text;
    this.#signed = { checkpoint: orThrow(parseCheckpoint(note)), own };
  }

  /** Two processes with one key could sign different sizes at one time. */
  #requireAlone(): void {
    const present = existsSync(this.#stateFile) ? readTextOrFail(this.#stateFile) : null;
    if (present === this.#stateText) return;
    throw refused(
      `${this.#stateFile} was changed by another process, so nothing is signed. End the other witness, and start this one again.`,
    );
  }
}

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

/** The valid signatures of the log and of voters. Servers can add any other lines, which stay here. */
function verifiedLines(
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

/** Null if this one has not signed, or not this checkpoint. */
function cosignatureOf(cosigner: Cosigner, checkpoint: SignedCheckpoint): Cosignature | null {
  const found = cosignaturesOf(nodeCrypto, checkpoint, [cosigner]);
  return found instanceof LedgerError ? null : (found[0] ?? null);
}

const damaged = (fault: string): CommandError =>
  verificationFailed(
    `${fault} So this witness does not know what it has signed. Restore the file, or begin anew with another --data, which gets a new key.`,
  );
