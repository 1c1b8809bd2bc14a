/**
 * Simulated clients that use the NATS submission endpoints directly. They submit single
 * transactions, batches and bursts, sometimes under ids that another client also uses.
 *
 * A client either retries under the same id until it knows the outcome, or gives up after one
 * attempt with a short deadline. Each `ClientRequest` records its reply, which is checked against
 * the final chain at the end of the run.
 */

import { encodeBodyTransaction, type Transaction, utf8, utf8Decode } from '@cairn/ledger';
import type { MemoryBus } from '@cairn/testing/memory';
import type { BusMessage, RequestOutcome } from '@cairn/transport';
import { NEW_BYTES_MAX } from '../../support/next-release.ts';
import type { FailureReporter, Observer, Submission, SubmissionReply } from '../oracle/observer.ts';
import { type Cluster, subjects } from '../world/cluster.ts';
import type { Rng } from '../world/random.ts';
import { type ClientRequest, type InvalidSigner, newRequest } from './requests.ts';
import { headersOf, Signers } from './signers.ts';

export interface WorkloadBehaviour {
  /** Mean submissions per second. */
  readonly rate: number;
  readonly frameRate: number;
  readonly frameMax: number;
  /** Probability that another client uses the same id at about the same time. */
  readonly rivalRate: number;
  /** Probability that a request is abandoned after one attempt. */
  readonly hastyRate: number;
  /** Probability that a request is invalid and must be rejected. */
  readonly illegalRate: number;
  /** Probability of a burst of simultaneous submissions. */
  readonly burstRate: number;
  readonly payloadBytesMax: number;
  /** The number of clients (default 2), and their total submissions (default unlimited). */
  readonly clients?: number;
  readonly submissionsMax?: number;
  /** Probability that an earlier id is reused, with the same or a different payload. */
  readonly echoRate: number;
  /** Probability that a request with an unknown outcome is resubmitted. Defaults to 0. */
  readonly repeatRate?: number;
  /** Probability that a reply is followed by a submission without an id. Defaults to 0. */
  readonly namelessRate?: number;
  /** The largest backoff, as a multiple of the first retry delay. Defaults to 8. */
  readonly patienceMax?: number;
}

export const standardWorkload: WorkloadBehaviour = {
  rate: 20,
  frameRate: 0.1,
  frameMax: 6,
  rivalRate: 0.05,
  hastyRate: 0.05,
  illegalRate: 0.01,
  burstRate: 0.01,
  payloadBytesMax: 300,
  echoRate: 0.03,
};

const TOO_LARGE = new Uint8Array(300 * 1024);
const ATTEMPT_MS = 1_000;
const TIMEOUT_MS = 3_000;
const CLIENTS = 2;
const FLOOD_PATIENCE_MS = 500;
const PATIENCE_MAX = 8;
const INVALID_SIGNERS: readonly InvalidSigner[] = ['none', 'stranger', 'forged'];

interface Reply {
  readonly status: number;
  readonly id?: string;
  readonly error?: {
    readonly code: string;
    readonly proposed?: boolean;
    readonly cause?: string;
  };
  readonly duplicate?: boolean;
  readonly block?: number;
  readonly index?: number;
  readonly blockHash?: string;
}

export class Clients {
  readonly requests: ClientRequest[] = [];
  /** The requests that have a receipt, in the order in which the receipts arrived. */
  readonly acknowledged: ClientRequest[] = [];
  readonly #cluster: Cluster;
  readonly #observer: Observer;
  readonly #reporter: FailureReporter;
  readonly #rng: Rng;
  readonly #behaviour: WorkloadBehaviour;
  readonly #repeats: Rng;
  readonly #buses: { readonly name: string; readonly bus: MemoryBus }[];
  readonly #channel: string;
  readonly #signers: Signers;
  #number = 0;
  #openCount = 0;
  #untilMs = 0;

  constructor(
    cluster: Cluster,
    channel: string,
    rng: Rng,
    behaviour: WorkloadBehaviour,
    watch: {
      readonly observer: Observer;
      readonly reporter: FailureReporter;
      /** A separate random stream, so that resubmissions do not affect the other draws. */
      readonly repeats?: Rng;
      /** A connection for all clients to share. By default, each client has its own. */
      readonly bus?: MemoryBus;
    },
  ) {
    this.#cluster = cluster;
    this.#channel = channel;
    this.#signers = new Signers(cluster, channel);
    this.#rng = rng;
    this.#behaviour = behaviour;
    this.#repeats = watch.repeats ?? rng;
    this.#observer = watch.observer;
    this.#reporter = watch.reporter;
    this.#buses = Array.from({ length: behaviour.clients ?? CLIENTS }, (_, at) => {
      const name = `${channel}-client${at + 1}`;
      return { name, bus: watch.bus ?? cluster.connectClient(name) };
    });
  }

  get open(): readonly ClientRequest[] {
    return this.requests.filter(({ outcome }) => outcome === 'open');
  }

  /** Uses a counter for speed, because this is evaluated after every event. */
  get hasOpen(): boolean {
    return this.#openCount > 0;
  }

  runUntil(timeMs: number): void {
    this.#untilMs = timeMs;
    this.#next();
  }

  /** Submits one valid request and retries it, to show that the cluster is available again. */
  probe(): ClientRequest {
    // The payload is small, so that no release's rules reject it.
    const id = this.#newId();
    const request = this.#add(0, id, utf8(id), null, false);
    this.#attempt([request], 0);
    return request;
  }

  /** Submits many requests without retries, to overload a leader that cannot commit. */
  flood(count: number): void {
    for (let each = 0; each < count; each++) {
      const client = each % this.#buses.length;
      this.#attempt([this.#newRequest(client, FLOOD_PATIENCE_MS, false)], client);
    }
  }

  #next(): void {
    const { world } = this.#cluster;
    const delayMs = this.#rng.around(1_000 / this.#behaviour.rate);
    world.in(delayMs, () => {
      const { submissionsMax = Number.POSITIVE_INFINITY } = this.#behaviour;
      const isDone = this.requests.length >= submissionsMax;
      if (isDone || world.nowMs > this.#untilMs) return;
      this.#begin();
      this.#next();
    });
  }

  #begin(): void {
    const { burstRate, frameRate, frameMax } = this.#behaviour;
    const rng = this.#rng;
    if (rng.happens(burstRate)) {
      const count = rng.between(5, 40);
      for (let each = 0; each < count; each++) this.#beginOne(1);
      return;
    }
    this.#beginOne(rng.happens(frameRate) ? rng.between(2, frameMax) : 1);
  }

  #beginOne(size: number): void {
    const { hastyRate, rivalRate, illegalRate, echoRate } = this.#behaviour;
    const rng = this.#rng;
    const onceWithinMs = rng.happens(hastyRate) ? rng.between(1, 150) : null;
    if (rng.happens(echoRate) && this.requests.length > 0) {
      this.#submitSameIds([rng.pick(this.requests)]);
      return;
    }
    const client = rng.below(this.#buses.length);
    const frame: ClientRequest[] = [];
    while (frame.length < size) {
      const isInvalid = size === 1 && rng.happens(illegalRate);
      frame.push(this.#newRequest(client, onceWithinMs, isInvalid));
    }
    this.#attempt(frame, client);
    if (!rng.happens(rivalRate)) return;
    this.#cluster.world.in(rng.below(40), () => this.#submitSameIds(frame));
  }

  /** Submits the same ids from a random client, with the same or different payloads. */
  #submitSameIds(frame: readonly ClientRequest[]): void {
    const client = this.#rng.below(this.#buses.length);
    const isSame = this.#rng.happens(0.6);
    const rivals = frame
      .filter(({ isInvalid }) => !isInvalid)
      .map(({ id, payload }) =>
        this.#add(client, id, isSame ? payload : utf8(`not ${id}`), null, false),
      );
    if (rivals.length > 0) this.#attempt(rivals, client);
  }

  #newId(): string {
    return `${this.#channel}-${String(this.#number++).padStart(6, '0')}`;
  }

  #newRequest(client: number, onceWithinMs: number | null, isInvalid: boolean): ClientRequest {
    const rng = this.#rng;
    const id = this.#newId();
    if (isInvalid) return this.#invalidRequest(client, id);
    const payload = new Uint8Array(rng.between(20, this.#behaviour.payloadBytesMax));
    payload.fill(this.#number & 0xff);
    payload.set(utf8(id).subarray(0, payload.length));
    return this.#add(client, id, payload, onceWithinMs, false);
  }

  #invalidRequest(client: number, id: string): ClientRequest {
    if (this.#signers.areNamed && this.#rng.happens(0.7)) {
      const invalidSigner = this.#rng.pick(INVALID_SIGNERS);
      return this.#add(client, id, utf8(`by ${invalidSigner}`), null, true, invalidSigner);
    }
    switch (this.#rng.below(3)) {
      case 0:
        return this.#add(client, id, new Uint8Array(0), null, true);
      case 1:
        return this.#add(client, `config-of-${id}`, utf8('x'), null, true);
      default:
        return this.#add(client, id, TOO_LARGE, null, true);
    }
  }

  #add(
    client: number,
    id: string,
    payload: Uint8Array,
    onceWithinMs: number | null,
    isInvalid: boolean,
    invalidSigner?: InvalidSigner,
  ): ClientRequest {
    const { name } = this.#buses[client]!;
    const channel = this.#channel;
    const number = this.requests.length;
    const request = newRequest({
      number,
      client: name,
      channel,
      id,
      payload,
      onceWithinMs,
      isInvalid,
      ...(invalidSigner !== undefined && { invalidSigner }),
    });
    this.requests.push(request);
    this.#openCount += 1;
    return request;
  }

  #attempt(frame: readonly ClientRequest[], client: number): void {
    const open = frame.filter(({ outcome }) => outcome === 'open');
    if (open.length === 0) return;
    for (const request of open) {
      request.attempts += 1;
      this.#observer.submitted(submissionOf(request));
    }
    const { bus } = this.#buses[client]!;
    this.#send(bus, open, (outcome) => {
      this.#receive(open, outcome);
      if (open.every(({ outcome: known }) => known !== 'open')) return;
      // Without backoff, retries during an outage would dominate the run time.
      const patience = Math.min(open[0]!.attempts, this.#behaviour.patienceMax ?? PATIENCE_MAX);
      const delayMs = (20 + this.#rng.below(150)) * patience;
      this.#cluster.world.in(delayMs, () => this.#attempt(open, client));
    });
  }

  #send(
    bus: MemoryBus,
    frame: readonly ClientRequest[],
    done: (outcome: RequestOutcome) => void,
  ): void {
    const [first] = frame;
    const timeoutMs = first!.onceWithinMs ?? TIMEOUT_MS;
    const isAlone = frame.length === 1;
    const subject = isAlone ? subjects.submit(this.#channel) : subjects.batch(this.#channel);
    const transactions = frame.map((request) => this.#signers.transactionOf(request));
    const payload = isAlone ? first!.payload : frameOf(transactions);
    const headers = {
      'Cairn-Timeout-Ms': String(timeoutMs),
      'Nats-Msg-Id': first!.id,
      ...(isAlone && headersOf(transactions[0]!)),
    };
    bus.request(subject, payload, { timeoutMs: ATTEMPT_MS, headers }, done);
  }

  #receive(frame: readonly ClientRequest[], outcome: RequestOutcome): void {
    const replies = repliesTo(outcome, frame.length);
    if (replies === null) {
      this.#reporter.fail('promise 4', `a frame of ${frame.length} was not answered line by line`);
      return;
    }
    for (let at = 0; at < frame.length; at++)
      this.#recordReply(frame[at]!, replies[at]!, frame.length);
  }

  #recordReply(request: ClientRequest, reply: Reply, frameSize: number): void {
    if (request.outcome !== 'open') return;
    this.#observer.replied(submissionOf(request), replyOf(reply));
    const { status, error } = reply;
    const isUnknown = status === 504 && error?.proposed !== false && error?.cause === undefined;
    if (isUnknown) request.uncertain = true;
    if (status === 200) {
      request.outcome = 'committed';
      request.place = { block: reply.block!, index: reply.index!, blockHash: reply.blockHash! };
      this.acknowledged.push(request);
    } else if (status === 409) request.outcome = 'conflict';
    else if ([400, 401, 403, 413].includes(status)) this.#recordInvalid(request, reply, frameSize);
    else if (request.onceWithinMs !== null)
      request.outcome = request.uncertain ? 'unknown' : 'refused';
    if (request.outcome !== 'open') this.#openCount -= 1;
    // Send no follow-up submissions once the load has ended. A receipt at the very end of a run
    // could refer to a block that some orderers do not serve yet.
    if (this.#cluster.world.nowMs > this.#untilMs) return;
    const { repeatRate = 0, namelessRate = 0 } = this.#behaviour;
    const mayBeOrdered = status === 504 && error?.code === 'OUTCOME_UNKNOWN';
    if (request.outcome !== 'open' && mayBeOrdered && this.#repeats.happens(repeatRate)) {
      this.#cluster.world.in(this.#repeats.between(1, 2_000), () => this.#repeat(request));
    }
    if (this.#repeats.happens(namelessRate)) this.#submitWithoutId();
  }

  /** Resubmits under the same id with a short deadline, as another application process might. */
  #repeat({ id, payload }: ClientRequest): void {
    if (this.#cluster.world.nowMs > this.#untilMs) return;
    const client = this.#repeats.below(this.#buses.length);
    const withinMs = this.#repeats.between(1, 400);
    this.#attempt([this.#add(client, id, payload, withinMs, false)], client);
  }

  /** Submits without an id. The orderer generates one and returns it in the reply. */
  #submitWithoutId(): void {
    const { name: client, bus } = this.#buses[this.#repeats.below(this.#buses.length)]!;
    const payload = utf8(`nameless ${this.#number}`);
    const headers = { 'Cairn-Timeout-Ms': String(this.#repeats.between(1, 400)) };
    const subject = subjects.submit(this.#channel);
    bus.request(subject, payload, { timeoutMs: ATTEMPT_MS, headers }, (outcome) => {
      const [reply] = repliesTo(outcome, 1)!;
      if (reply?.id === undefined) return;
      const submission = { client, attempt: 1, channel: this.#channel, id: reply.id, payload };
      this.#observer.submitted(submission);
      this.#observer.replied(submission, replyOf(reply));
    });
  }

  #recordInvalid(request: ClientRequest, { error }: Reply, frameSize: number): void {
    request.outcome = 'refused';
    const isNewRule = this.#cluster.hasNewRule && request.payload.length > NEW_BYTES_MAX / 2;
    if (request.isInvalid || frameSize > 1 || isNewRule) return;
    this.#reporter.fail('promise 4', `${request.id} is valid but was rejected: ${error?.code}`);
  }
}

function submissionOf({
  number,
  client,
  attempts,
  channel,
  id,
  payload,
}: ClientRequest): Submission {
  return { client, attempt: attempts, request: number, channel, id, payload };
}

function replyOf({
  status,
  id,
  error,
  duplicate,
  block,
  index,
  blockHash,
}: Reply): SubmissionReply {
  const place = status === 200 ? { block: block!, index: index!, blockHash: blockHash! } : null;
  const { code = null, cause = null } = error ?? {};
  return { status, code, cause, isOfId: id !== undefined, duplicate: duplicate === true, place };
}

function frameOf(frame: readonly Transaction[]): Uint8Array {
  const head = Buffer.alloc(5);
  head[0] = 1;
  head.writeUInt32BE(frame.length, 1);
  return Buffer.concat([head, ...frame.map(encodeBodyTransaction)]);
}

/**
 * Returns one reply per transaction, in batch order, or null if the number of lines is wrong. A
 * timeout counts as 504, and "no responders" as 503.
 */
function repliesTo(outcome: RequestOutcome, count: number): Reply[] | null {
  if (outcome.kind === 'noResponders') return Array<Reply>(count).fill({ status: 503 });
  if (outcome.kind !== 'reply') return Array<Reply>(count).fill({ status: 504 });
  const lines = linesOf(outcome.message);
  const isRejectedWhole = outcome.message.header('Nats-Service-Error-Code') !== undefined;
  if (isRejectedWhole) return Array<Reply>(count).fill(lines[0]!);
  return lines.length === count ? lines : null;
}

function linesOf({ payload }: BusMessage): Reply[] {
  const text = utf8Decode(payload) ?? '';
  if (!text.includes('\n')) return [JSON.parse(text) as Reply];
  return text.split('\n').map((line) => JSON.parse(line) as Reply);
}
