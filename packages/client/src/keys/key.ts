/**
 * Keys: conditional append and history. Version 12 of the key `account-7` is an ordinary
 * transaction with the id `account-7@12`, so blocks know nothing about keys.
 *
 * "The newest version is 11" means that version 11 exists and version 12 does not. The first
 * condition stays true forever, so the client checks it in advance. The leader enforces the second,
 * because it orders an id at most once.
 */
import { isUnixMs, shareClass, TIMESTAMP_MS_MAX, VERSION_MAX, versionId } from '@cairn/ledger';
import { CairnError, cairnError, isCount, type Receipt } from '@cairn/transport';
import { Deadline } from '../call/deadline.ts';
import { abortOnReturn } from '../call/signals.ts';
import {
  boolean,
  type Checks,
  checkOptions,
  checkRange,
  createCheck,
  malformed,
  readChecks,
  time,
  writeChecks,
} from '../checks.ts';
import type { ReadOptions, SubmitOptions, Time } from '../options.ts';
import { bytesOf, isBinary } from '../payload-input.ts';
import { type CommittedTransaction, createLookup } from '../read/lookup.ts';
import type { ChannelReader } from '../read/reader.ts';
import type { RequestPorts } from '../retry/retry.ts';
import { errorOfPreparation } from '../submit/pending.ts';
import { checkKeyName, eventIdIn, requireEventId, versionCheck } from '../submit/versions.ts';
import type { ChannelWriter } from '../submit/writer.ts';
import { type KeyEntry, KeyHistory, readNewest } from './key-history.ts';

export type { KeyEntry };

/** The options of `ChannelKey.append`. */
export interface AppendOptions
  extends Omit<SubmitOptions, 'id' | 'untilCommitted' | 'onConnectionChange'> {
  /** The newest version of the key that the application has read, or 0 for a new key. */
  readonly after: number;
}

/** The options of `ChannelKey.history`, which can be combined. */
export interface HistoryOptions extends ReadOptions {
  /** Only versions above this version. Defaults to 0, which reads the entire history. */
  readonly after?: number | undefined;
  /** Only versions below this version. */
  readonly before?: number | undefined;
  /** Only versions whose block has a timestamp at or after this time. */
  readonly since?: Time | undefined;
  /** Only versions whose block has a timestamp before this time. */
  readonly until?: Time | undefined;
  /** Reads the newest version first. */
  readonly reverse?: boolean | undefined;
  /** The maximum number of versions. */
  readonly limit?: number | undefined;
  /** The timeout for each request, not for the entire iteration. Defaults to 10,000. */
  readonly timeoutMs?: number | undefined;
}

const appendChecks: Checks<AppendOptions> = { after: versionCheck, ...writeChecks };

const positive = createCheck((value) => isCount(value) && value > 0, 'a positive whole number');

const historyChecks: Checks<HistoryOptions> = {
  after: versionCheck,
  before: positive,
  since: time,
  until: time,
  reverse: boolean,
  limit: positive,
  ...readChecks,
};

/** The result of `ChannelKey.append`. */
export interface KeyReceipt extends Receipt {
  /** The version that was appended: `after` plus one. */
  readonly version: number;
}

/** Access to one ledger. A call keeps its ledger, even if the channel is re-created meanwhile. */
interface KeyLedger {
  readonly reader: ChannelReader;
  readonly writer: ChannelWriter;
}

const appendWithKeyChecks = { ...appendChecks, key: () => null };

/**
 * Appends to and reads one key: a numbered sequence of events, such as those of an account.
 * `ChannelClient.key` returns it. It holds no state, so it is cheap to create for each call.
 */
export class ChannelKey {
  readonly name: string;
  readonly #channel: string;
  readonly #ports: RequestPorts;
  readonly #openLedger: () => KeyLedger;

  constructor(channel: string, name: string, ports: RequestPorts, openLedger: () => KeyLedger) {
    checkKeyName(channel, name);
    this.name = name;
    this.#channel = channel;
    this.#ports = ports;
    this.#openLedger = openLedger;
  }

  /**
   * Appends the next version if the newest version is `after`, and otherwise rejects with
   * `VERSION_CONFLICT`. The payload must be a JSON object with an `eventId` that identifies the
   * event. After `OUTCOME_UNKNOWN`, it is always safe to repeat the same call.
   *
   * An `eventId` is not unique across versions. Before you append with a higher `after`, check that
   * the history does not contain the event already.
   *
   * @example
   * await account.append('{"eventId":"payment-17","amount":-5}', { after: 11 });
   */
  append(payload: Uint8Array | string, options: AppendOptions): Promise<KeyReceipt> {
    const converted = isBinary(payload) ? bytesOf(payload) : payload;
    return this.#ports.calls.track(this.#append(converted, options));
  }

  async #append(payload: Uint8Array | string, options: AppendOptions): Promise<KeyReceipt> {
    if (Object(options).id !== undefined) throw malformed(ID_GIVEN_MESSAGE);
    // An application's command object may repeat the name of this key, which is harmless.
    const isOwnKey = Object(options).key === this.name;
    checkOptions('append', options ?? {}, isOwnKey ? appendWithKeyChecks : appendChecks);
    if (options?.after === undefined) throw malformed(AFTER_MISSING_MESSAGE);
    const eventId = requireEventId(payload);
    const { after, signal } = options;
    const deadline = Deadline.perCall(this.#ports, options);
    const { reader, writer } = this.#openLedger();
    if (after > 0) await this.#requireVersion(reader, after, deadline);
    const version = after + 1;
    const id = this.#idOf(version);
    try {
      const { author, authorship, certified, trace } = options;
      const details = { id, author, authorship, certified, trace };
      const limits = { signal, timeoutMs: deadline.remainingMs() };
      const receipt = await writer.submit(payload, { ...details, ...limits }, null);
      // A copy of the receipt would lose its non-enumerable timestamp.
      return Object.assign(receipt, { version });
    } catch (error) {
      if (!(error instanceof CairnError) || error.code !== 'ID_CONFLICT') throw error;
      const lookup = createLookup(reader, deadline);
      // The conflict is certain, so it is reported even if the existing version cannot be read.
      const existing = await lookup(id).catch(() => null);
      throw this.#versionTaken(after, eventId, existing);
    }
  }

  /**
   * Iterates over the versions in order, and ends before the first one that is not committed.
   * Payloads are not validated: any writer can submit any bytes.
   *
   * For each entry, the library verifies that the transaction is in its block and meets the
   * channel's write rules. It also verifies that the voters certified the block, or the proposer's
   * signature if the block is not certified yet. It does not fetch the rest of the block.
   *
   * The library checks that versions are consecutive, but relies on the orderers for the newest
   * version and for the ends of a time range. A search by time assumes that versions were written
   * in order, and a range that ends in the future can still grow.
   *
   * @example
   * for await (const entry of account.history()) console.log(entry.version, jsonOf(entry));
   * const december = account.history({ since: new Date('2026-12-01'), until: new Date('2027-01-01') });
   * const lastTen = account.history({ reverse: true, limit: 10 });
   */
  history(options: HistoryOptions = {}): AsyncIterableIterator<KeyEntry> {
    checkOptions('history', options, historyChecks);
    checkRange(options);
    const { after = 0, reverse = false, limit = Number.POSITIVE_INFINITY, timeoutMs } = options;
    const before = Math.min(options.before ?? Number.POSITIVE_INFINITY, VERSION_MAX + 1);
    const [since, until] = [blockTimeOf(options.since), blockTimeOf(options.until)];
    const query = { key: this.name, after, before, since, until, reverse, limit };
    const { reader } = this.#openLedger();
    const open = (signal: AbortSignal) =>
      new KeyHistory(reader, Deadline.perStep(this.#ports, { timeoutMs, signal })).read(query);
    return abortOnReturn(options.signal, open, { calls: this.#ports.calls });
  }

  /**
   * Returns the version that was the newest at some moment during the call, or null if the key has
   * no versions. It takes one request, and is verified as in `history`. A false report of the
   * newest version cannot cause a lost update, because the next write then fails with a conflict.
   *
   * @example
   * const after = (await account.newest())?.version ?? 0;
   */
  async newest(options: ReadOptions = {}): Promise<KeyEntry | null> {
    checkOptions('newest', options, readChecks);
    const deadline = Deadline.forRead(this.#ports, options);
    return this.#ports.calls.track(readNewest(this.#openLedger().reader, this.name, deadline));
  }

  async #requireVersion(reader: ChannelReader, after: number, deadline: Deadline): Promise<void> {
    const request = reader.transaction(this.#idOf(after), deadline);
    const { state } = await request.catch((error: unknown) => {
      throw errorOfPreparation(this.#channel, { id: this.#idOf(after + 1) }, error);
    });
    if (state !== 'committed') throw this.#conflict(after, `has no version ${after}`);
  }

  #idOf(version: number): string {
    return versionId(this.name, version);
  }

  /**
   * Handles an append whose version already exists. A caller that mistook its own earlier attempt
   * for another writer's append would append the event twice.
   */
  #versionTaken(after: number, eventId: string, existing: CommittedTransaction | null): CairnError {
    const taken = `already has version ${after + 1}`;
    const event = `eventId ${JSON.stringify(eventId.slice(0, 100))}`;
    if (existing !== null && eventIdIn(existing.payload) === eventId) {
      const advice = `Do not append this event again. Compare the payloads and authors: a retry must repeat the same bytes, and a different event needs its own eventId.`;
      const reason = `${taken} with the same ${event}, but different content`;
      return this.#conflict(after, reason, advice);
    }
    const reason = `${taken}, with different content`;
    if (existing !== null) return this.#conflict(after, reason);
    const advice = `That version could not be read. Read the history, and append again only if it does not contain the ${event}.`;
    return this.#conflict(after, reason, advice);
  }

  #conflict(after: number, reason: string, advice = READ_AND_RETRY_ADVICE): CairnError {
    const id = this.#idOf(after + 1);
    const message = `Cannot append after version ${after}: the key ${this.name} ${reason}. ${advice}`;
    return cairnError('VERSION_CONFLICT', { channel: this.#channel, id, message });
  }
}

shareClass(ChannelKey, 'ChannelKey');

const READ_AND_RETRY_ADVICE =
  'Read its history, and append after the newest version if the event still applies.';
const AFTER_MISSING_MESSAGE =
  'append requires the option after: the newest version that you have read, or 0 for a new key.';
const ID_GIVEN_MESSAGE =
  'append has no option id, because the key and version determine the id. To apply an event at most once, use update or submitAtomic with the id.';

/** Converts a time to a whole number that the protocol accepts, and that selects the same blocks. */
function blockTimeOf(time: Time | undefined): number | undefined {
  if (time === undefined) return undefined;
  const timeMs = Math.min(Math.ceil(Number(time)), TIMESTAMP_MS_MAX + 1);
  return isUnixMs(timeMs) ? timeMs : 0;
}
