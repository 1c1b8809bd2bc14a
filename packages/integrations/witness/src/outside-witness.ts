/**
 * A client of one outside witness, for one log (C2SP `tlog-witness`).
 *
 * Only a cosignature is authenticated. Other responses are reported, but are never evidence, and
 * affect nothing except the next request to the same witness.
 */
import type { TreeSource } from '@cairn/client/internal';
import {
  type Cosignature,
  formatUpdate,
  LedgerError,
  type PolicyWitness,
  parseCheckpoint,
  type SignedCheckpoint,
  witnessCosignaturesOf,
} from '@cairn/ledger';
import { classifyError, classifyStatus, nodeCrypto } from '@cairn/platform';
import { describeFailure } from '@cairn/toolkit';
import { boundedFetch } from './http-log.ts';
import type { registrationOf } from './log-key.ts';

export interface Problem {
  readonly code: string;
  readonly message: string;
}

export interface OutsideWitnessOptions {
  readonly registration: ReturnType<typeof registrationOf>;
  readonly intervalMs: number;
  readonly timeoutMs: number;
  /** Returns a monotonic time in milliseconds. */
  readonly clock: () => number;
}

/** Allows 16 post-quantum signatures. */
const RESPONSE_BYTES_MAX = 128 * 1024;
const BACKOFF_MS_MAX = 300_000;
/** A cosignature from the future would postdate every proof whose quorum depends on it. */
const CLOCK_SKEW_S_MAX = 3_600;

export class OutsideWitness {
  readonly key: PolicyWitness;
  readonly #options: OutsideWitnessOptions;
  /** The size and time of the latest cosignature since startup. */
  latest: { readonly size: number; readonly timeMs: number } | null = null;
  problem: Problem | null = null;
  /** The size that the witness is believed to hold. It corrects a wrong value with status 409. */
  #oldSize = 0;
  #failures = 0;
  #retryAtMs = 0;
  #exchange: AbortController | null = null;

  constructor(key: PolicyWitness, options: OutsideWitnessOptions) {
    this.key = key;
    this.#options = options;
  }

  /** False during a request, and while backing off after a failure. */
  get isReady(): boolean {
    return this.#exchange === null && this.#options.clock() >= this.#retryAtMs;
  }

  resetBackoff(): void {
    this.#failures = 0;
    this.#retryAtMs = 0;
  }

  abort(): void {
    this.#exchange?.abort();
  }

  /** Requests a cosignature. On failure, sets `problem` and returns null. Never rejects. */
  async cosign(checkpoint: SignedCheckpoint, tree: TreeSource): Promise<Cosignature | null> {
    const { clock, intervalMs } = this.#options;
    this.#exchange = new AbortController();
    const result = await this.#submit(checkpoint, tree, this.#exchange).catch((error: unknown) => {
      const cause = describeFailure(error).message;
      return this.#problem('NO_PROOF', `needs a consistency proof that cannot be built: ${cause}`);
    });
    this.#exchange = null;
    if ('code' in result) {
      this.problem = result;
      const delayMs = intervalMs * (2 ** this.#failures++ - 1);
      this.#retryAtMs = clock() + Math.min(delayMs, BACKOFF_MS_MAX);
      return null;
    }
    this.resetBackoff();
    this.problem = null;
    this.#oldSize = checkpoint.size;
    this.latest = { size: checkpoint.size, timeMs: result.timeS * 1000 };
    return result;
  }

  async #submit(
    checkpoint: SignedCheckpoint,
    tree: TreeSource,
    exchange: AbortController,
    isRetry = false,
  ): Promise<Cosignature | Problem> {
    const { size } = checkpoint;
    const oldSize = this.#oldSize;
    const needsProof = oldSize > 0 && oldSize < size;
    const proof = needsProof ? (await tree.beginning(oldSize, checkpoint))?.proof : [];
    if (proof === undefined) {
      throw new LedgerError('BAD_TILE', 'the tiles of the log do not match its checkpoint');
    }
    const response = await this.#post(formatUpdate(oldSize, proof, checkpoint), exchange);
    if ('code' in response) return response;
    const body = await response.text();
    if (response.status === 200) return this.#verify(checkpoint, body);
    const hasSize = response.status === 409 && /^(0|[1-9]\d*)\n?$/.test(body);
    if (!hasSize) return this.#rejection(response);
    const held = Number(body);
    if (held > size) {
      const fault = `reports ${held} blocks, but the channel has ${size}. If this persists, the cluster was rolled back, the log key was stolen, or the witness is faulty.`;
      return this.#problem('WITNESS_AHEAD', fault);
    }
    this.#oldSize = held;
    if (!isRetry) return await this.#submit(checkpoint, tree, exchange, true);
    const fault = 'rejected the size that it had just reported.';
    return this.#problem('BAD_REPLY', `${fault} Check that no other process uses the log key.`);
  }

  async #post(body: string, exchange: AbortController): Promise<Response | Problem> {
    const url = `${this.key.url!.replace(/\/+$/, '')}/add-checkpoint`;
    const expire = () => exchange.abort(new DOMException('', 'TimeoutError'));
    const timer = setTimeout(expire, this.#options.timeoutMs);
    try {
      const request = { method: 'POST', body, signal: exchange.signal };
      const response = await boundedFetch(url, request, RESPONSE_BYTES_MAX);
      return response ?? this.#problem('BAD_REPLY', 'sent a response of more than 128 KiB.');
    } catch (error) {
      return this.#problem('NO_ANSWER', `did not respond: ${classifyError(error).text}.`);
    } finally {
      clearTimeout(timer);
    }
  }

  #verify(checkpoint: SignedCheckpoint, body: string): Cosignature | Problem {
    const note = parseCheckpoint(`${checkpoint.text}\n${body}`);
    const found =
      note instanceof LedgerError ? [] : witnessCosignaturesOf(nodeCrypto, note, [this.key]);
    const [cosignature] = found instanceof LedgerError ? [] : found;
    if (cosignature === undefined) {
      const fault = `returned no valid, dated cosignature. Check its key and URL in line ${this.key.line} of the policy.`;
      return this.#problem('BAD_COSIGNATURE', fault);
    }
    if (cosignature.timeS <= Date.now() / 1000 + CLOCK_SKEW_S_MAX) return cosignature;
    const fault = 'dated its cosignature more than an hour in the future. Check both clocks.';
    return this.#problem('BAD_COSIGNATURE', fault);
  }

  #rejection({ status, headers }: Response): Problem {
    const { vkey, requestsPerDay } = this.#options.registration;
    const registration = `${vkey} for ${requestsPerDay} requests per day`;
    if (status === 403 || status === 404) {
      const fault = `does not know this log (status ${status}). Ask its operator to register ${registration}.`;
      return this.#problem('NOT_REGISTERED', fault);
    }
    if (status === 409 || status === 422) {
      const fault = `reports that it has cosigned a different history (status ${status}). Find out whether the cluster was restored from a backup or the log key was stolen.`;
      return this.#problem('OTHER_HISTORY', fault);
    }
    const { text } = classifyStatus(status, headers.get('location'));
    // Omniwitness responds to a wrong log key with status 500.
    const hint = status === 500 ? ` If this persists, check that it lists ${registration}.` : '';
    return this.#problem('BAD_REPLY', `did not cosign: ${text}.${hint}`);
  }

  #problem(code: string, fault: string): Problem {
    return { code, message: `Witness ${this.key.label} at ${this.key.url} ${fault}` };
  }
}
