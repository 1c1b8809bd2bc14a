/**
 * Tracks the height that a majority of the voters has certified, verified in the browser. An
 * invalid, stale or conflicting response from an orderer only sets `fault`.
 */
import { ForkError, fetchFromLog, fromSeveral, LightClient } from '@cairn/client/verification';
import { decodeBlock, equalBytes, nobleCrypto, orThrow, toHex, utf8Decode } from '@cairn/ledger';
import { formatFetchRequest } from '@cairn/transport/fetch';
import { blockBytes, type ChannelInfo, channelPath, request } from './api.ts';

export interface Certified {
  /** The number of certified blocks, or null until a checkpoint has been verified. */
  readonly height: number | null;
  /** Why the latest response was rejected. Null if it was accepted or there has been none. */
  readonly fault: string | null;
  /** Input for `cairn verify --evidence`, set if a majority has signed conflicting histories. */
  readonly evidence: string | null;
}

/** Null if the block is not known to be certified. */
export type BlockCertificate = { readonly fault: string | null } | null;

const ATTEMPTS_MAX = 3;

/** Errors to display. Other errors only mean that there is no checkpoint yet, or no response. */
const faults: Readonly<Record<string, string>> = {
  FORKED:
    'A majority of the voters has signed two conflicting histories of this channel. Do not rely on it.',
  STALE: 'The certified height is stale: no majority has signed it in the last few minutes.',
  PIN_NEEDED:
    'The certified height cannot be verified here: the voters changed without a handover, for example in a recovery.',
  VERIFICATION_FAILED: 'An orderer returned a certified height that failed verification.',
};

export class Certification {
  readonly #channel: ChannelInfo;
  readonly #fetch: ReturnType<typeof fetchFromLog>;
  #genesis: Promise<Uint8Array> | null = null;
  #light: LightClient | null = null;
  #updating: Promise<Certified> | null = null;
  #known: Certified = { height: null, fault: null, evidence: null };

  constructor(channel: ChannelInfo) {
    this.#channel = channel;
    this.#fetch = fetchFromLog(`${channelPath(channel.channel)}/log/${channel.channelId}`, request);
  }

  covers(number: number): boolean {
    return number < (this.#known.height ?? 0);
  }

  /** Fetches and caches the genesis block. After that, proofs can be verified offline. */
  genesis(): Promise<Uint8Array> {
    this.#genesis ??= this.#fetchGenesis().catch((error) => {
      this.#genesis = null;
      throw error;
    });
    return this.#genesis;
  }

  async #fetchGenesis(): Promise<Uint8Array> {
    const bytes = await blockBytes(this.#channel, 0);
    const { channel, channelId } = this.#channel;
    if (toHex(orThrow(decodeBlock(nobleCrypto, bytes)).hash) === channelId) return bytes;
    throw new Error(`An orderer returned a genesis block that does not belong to ${channel}.`);
  }

  /** Fetches the latest checkpoint. Never rejects. */
  update(): Promise<Certified> {
    this.#updating ??= this.#update().finally(() => {
      this.#updating = null;
    });
    return this.#updating;
  }

  async #update(): Promise<Certified> {
    // A fork is permanent, so there is nothing to update.
    if (this.#known.evidence !== null) return this.#known;
    let fault: string | null = null;
    let evidence: string | null = null;
    try {
      await (await this.#open()).update();
    } catch (error) {
      fault = faults[codeOf(error)] ?? null;
      if (error instanceof ForkError) evidence = error.evidence;
    }
    this.#known = { height: this.#light?.checkpoint?.size ?? null, fault, evidence };
    return this.#known;
  }

  async #open(): Promise<LightClient> {
    const genesis = await this.genesis();
    this.#light ??= new LightClient({ genesis, fetch: this.#fetch });
    return this.#light;
  }

  /** Compares a block with the certified block of the same number. Never rejects. */
  async certificateOf(number: number, hash: Uint8Array): Promise<BlockCertificate> {
    const attempt = async () => {
      const light = await this.#open();
      const request = formatFetchRequest({ kind: 'proof', block: number });
      const proof = utf8Decode((await this.#fetch(request)) ?? new Uint8Array(0));
      return await light.verifyBlock(number, proof ?? '');
    };
    try {
      const certified = await fromSeveral(attempt, { answersMax: ATTEMPTS_MAX, isBadAnswer });
      if (equalBytes(certified.hash, hash)) return { fault: null };
      const fault = `A majority has certified a different block ${number}, with the hash ${toHex(certified.hash)}.`;
      return { fault };
    } catch (error) {
      return isBadAnswer(error) ? { fault: (error as Error).message } : null;
    }
  }
}

const codeOf = (error: unknown): string => Object(error).code ?? '';

const isBadAnswer = (error: unknown): boolean => codeOf(error) === 'VERIFICATION_FAILED';
