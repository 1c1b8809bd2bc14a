/**
 * Groups the `update` calls of one ledger into batches, which `update-batch.ts` runs.
 *
 * Invariants:
 * - A key or id belongs to at most one running batch, so a client never conflicts with itself.
 * - A call that waits for a key holds all its keys, so later calls cannot starve it.
 */
import { AsyncResource } from 'node:async_hooks';
import { CairnError, cairnError, unknownBecauseOf } from '@cairn/transport';
import { Deadline } from '../request/deadline.ts';
import { checkUpdate, type Decide, type UpdateOptions, type UpdateReceipt } from './decision.ts';
import { BATCH_CALLS_MAX, UpdateBatch, type UpdateLedger } from './update-batch.ts';
import type { UpdateCall } from './update-call.ts';
import { UpdateReads } from './update-reads.ts';
import { isOutage } from './versions.ts';

/** Further calls wait, and then share larger batches. */
const CONCURRENT_BATCHES_MAX = 16;

/** Ids contain no `@`, so the names of keys never collide with them. */
const lockNamesOf = ({ id, keys }: UpdateCall): string[] => [id, ...keys.map((key) => `${key}@`)];

export class Updates {
  callsMax = BATCH_CALLS_MAX;
  readonly ledger: UpdateLedger;
  readonly reads: UpdateReads;
  readonly #running = new Map<UpdateBatch, readonly UpdateCall[]>();
  /** For each key and id, the calls of the batch that holds it, or `#skipped`. */
  readonly #holders = new Map<string, readonly UpdateCall[]>();
  /** These calls are examined again when a batch ends. They are older than `#arrived`. */
  readonly #skipped: UpdateCall[] = [];
  #arrived: UpdateCall[] = [];
  #isDue = false;

  constructor(ledger: UpdateLedger) {
    this.ledger = ledger;
    this.reads = new UpdateReads(ledger.ports, ledger.reader, (call) => this.#enqueue(call));
  }

  async update(options: UpdateOptions, decide: Decide): Promise<UpdateReceipt> {
    const { pin, ports, writer } = this.ledger;
    checkUpdate(pin.channel, options, decide);
    const { id, keys } = options;
    const author = writer.checkAndGetAuthor(options) ?? undefined;
    const deadline = Deadline.perCall(ports, options);
    // A batch runs in the async context of whichever call started it.
    const context = new AsyncResource('CairnUpdate');
    let call!: UpdateCall;
    const outcome = new Promise<UpdateReceipt>((resolve, reject) => {
      call = {
        id,
        keys: [...keys],
        decide: (newest) => context.runInAsyncScope(decide, undefined, newest),
        author,
        deadline,
        resolve,
        reject,
        reads: new Map(),
        batchedAtMs: null,
        lastConflict: null,
        hasFailed: false,
      };
    });
    this.#enqueue(call);
    try {
      return await deadline.wait(outcome);
    } catch (error) {
      call.hasFailed = true;
      for (const batch of this.#running.keys()) batch.remove(call);
      throw isOutage(error) ? outcomeUnknown(pin.channel, call, error) : error;
    } finally {
      this.reads.remove(call);
    }
  }

  #enqueue(call: UpdateCall): void {
    this.#arrived.push(call);
    this.#startSoon();
  }

  /**
   * Waits for the event loop, so that callers who just got their results can join the next batch.
   */
  #startSoon(): void {
    if (!this.#isDue) this.ledger.ports.clock.soon(() => this.#start());
    this.#isDue = true;
  }

  #start(): void {
    this.#isDue = false;
    let batch: UpdateCall[] = [];
    for (const call of this.#arrived.splice(0)) {
      if (call.hasFailed) continue;
      const isRepeated = this.#holders.has(call.id);
      const isShared = (name: string) => (this.#holders.get(name) ?? batch) === batch;
      const isFree =
        this.#running.size < CONCURRENT_BATCHES_MAX && lockNamesOf(call).every(isShared);
      const holder = isFree && !isRepeated ? batch : this.#skipped;
      holder.push(call);
      // A repeated id will almost certainly change no key, so it must not end the batch.
      if (!isRepeated) this.#hold(call, holder);
      if (batch.length < this.callsMax) continue;
      void this.#run(batch);
      batch = [];
    }
    if (batch.length > 0) void this.#run(batch);
  }

  #hold(call: UpdateCall, holder: readonly UpdateCall[]): void {
    for (const name of lockNamesOf(call)) this.#holders.set(name, holder);
  }

  async #run(calls: UpdateCall[]): Promise<void> {
    const batch = new UpdateBatch(calls, this);
    this.#running.set(batch, calls);
    await batch.run();
    this.#running.delete(batch);
    this.#holders.clear();
    for (const held of this.#running.values()) for (const call of held) this.#hold(call, held);
    this.#arrived = this.#skipped.splice(0).concat(this.#arrived);
    if (this.#arrived.length > 0) this.#startSoon();
  }
}

/** Even if this call has sent nothing, an earlier call with the same id may be committed. */
function outcomeUnknown(channel: string, call: UpdateCall, error: CairnError): CairnError {
  const { id, lastConflict } = call;
  const isUnknown = error.code === 'OUTCOME_UNKNOWN';
  const last = isUnknown && error.cause instanceof CairnError ? error.cause : error;
  // A deadline always interrupts some request, even if all the earlier requests got replies.
  const isOvertaken = lastConflict !== null && last.code === 'NO_ANSWER';
  const reason = isOvertaken ? lastConflict : last;
  const cause = reason.refusal.error.cause ?? reason.code;
  if (cause === 'CHANNEL_REMOVED' && !error.retryable)
    return new CairnError(unknownBecauseOf(error.refusal, channel, id));
  let message = `The update ${id} may or may not be committed (${cause}). Repeating it with the same id is always safe.`;
  if (isOvertaken)
    message += ' Another client changed its keys first, and no retry finished in time.';
  else if (!isUnknown) message += ` ${error.message}`;
  return cairnError('OUTCOME_UNKNOWN', { channel, id, cause, message }, reason);
}
