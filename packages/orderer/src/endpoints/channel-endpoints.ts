/**
 * Exposes one channel's endpoints as NATS services.
 *
 * The read endpoints form one service, which runs while the channel is open. `submit` and `batch`
 * form a second service, which runs only on the leader. NATS therefore routes submissions to the
 * leader, and "no responders" immediately shows that there is none. Each orderer also always
 * listens for submissions addressed to it by name, and rejects them if it is not the leader.
 *
 * Invariants:
 * - An orderer that is not in the applied configuration leaves the shared queue groups, because it
 *   receives no new blocks. It still serves its existing blocks when addressed by name. The same
 *   applies while its copy is fenced (`channel/recovery-fence.ts`).
 * - An orderer that may have missed a recovery checks the other members before it answers for the
 *   channel (`held-requests.ts`). Requests for its own copy never wait, because the checks use them.
 * - A request for a different channel id is rejected before anything is read or ordered. A channel
 *   can be removed and re-created under the same name, so clients that know the channel id include
 *   it.
 */
import { CONFIG_BYTES_MAX, utf8 } from '@cairn/ledger';
import {
  channelMismatch,
  fetchPrefixes,
  findIgnoredHeader,
  headerNames,
  type ServiceEndpoint,
  type ServiceRequest,
  type Subjects,
  type SubmissionCode,
  type Subscription,
} from '@cairn/transport';
import { respondOrFetch } from '../read/block-reads.ts';
import { DeliverEndpoint } from '../read/deliver.ts';
import { handleFetch } from '../read/fetch.ts';
import { LinearizableReads } from '../read/linearizable-reads.ts';
import { handleTransaction } from '../read/transaction.ts';
import {
  type ChannelServices,
  type EndpointContext,
  forAllSenders,
  senderOf,
} from '../requests/context.ts';
import { ReadRequest } from '../requests/read-request.ts';
import { FENCED_MESSAGE, respondRejection } from '../requests/replies.ts';
import type { RequestKind } from '../resources/request-slices.ts';
import { countReason, type ReadKind } from '../telemetry.ts';
import { handleConfigure } from './configure.ts';
import { HeldRequests } from './held-requests.ts';
import { handleInfo, handleInfoHere } from './info.ts';
import { readBatch, readSubmit } from './submit.ts';

/** Large enough for a configuration plus its administrators' signatures. */
export const CONFIGURE_BYTES_MAX = 2 * CONFIG_BYTES_MAX;

/** The reason given to open streams and waiting fetches. */
const NOT_A_MEMBER_MESSAGE =
  'This orderer is no longer a member of the channel. Its members serve it.';

const STOPPED_MESSAGE = 'The channel has stopped on this orderer. Other members serve it.';

const CHANNEL_ID = /^[0-9a-f]{64}$/;

type Handle = ServiceEndpoint['handle'];

/** Returns whether a request is about the channel, rather than about this orderer's copy. */
type IsForChannel = (request: ServiceRequest) => boolean;

const always: IsForChannel = () => true;

/** A client that names this orderer only to avoid other members wants the channel's answer. */
const isDetour: IsForChannel = (request) => request.header(headerNames.detour) !== undefined;

/** A stream from a named orderer uses `fetch`, because NATS permissions cover no other subject. */
const DELIVER_PREFIX = utf8(fetchPrefixes.deliver);

const isDeliverRequest = ({ payload }: ServiceRequest): boolean =>
  DELIVER_PREFIX.every((byte, at) => payload[at] === byte);

export class ChannelEndpoints {
  readonly #context: EndpointContext;
  readonly #deliver: DeliverEndpoint;
  readonly #held: HeldRequests;
  #isShared: boolean;
  #hasLeft = false;
  #readers: Subscription | null;
  #leader: Subscription | null = null;

  constructor(services: ChannelServices) {
    const reads = new LinearizableReads(services);
    this.#context = { ...services, queryLeader: reads.query.bind(reads) };
    this.#deliver = new DeliverEndpoint(this.#context);
    this.#held = new HeldRequests(services);
    this.#isShared = this.#shouldShare;
    this.#readers = this.#serveReaders();
  }

  // Request handling.

  /**
   * Handles a request in its sender's time slice. An error fails only the request that caused it.
   */
  #receive<Request extends ServiceRequest>(
    request: Request,
    kind: RequestKind,
    isForChannel: IsForChannel,
    handle: (request: Request) => void,
    countRejection: (code: SubmissionCode) => void = () => {},
  ): void {
    const { channel, slices } = this.#context;
    const work = (): void =>
      respondOrFetch(this.#context, request, null, () => {
        const ignored = findIgnoredHeader(request);
        if (ignored !== null) {
          respondRejection(request, channel.identity, ignored.code, { message: ignored.message });
        } else if (this.#isForThisLedger(request, countRejection)) handle(request);
      });
    const run = (): void => {
      if (!slices.run(senderOf(request), kind, request.payload, work))
        this.#throttle(request, countRejection);
    };
    if (!this.#held.isHolding || !isForChannel(request)) run();
    else if (!this.#held.hold(request, run)) this.#throttle(request, countRejection);
  }

  #throttle(request: ServiceRequest, countRejection: (code: SubmissionCode) => void): void {
    const { channel, slices } = this.#context;
    countRejection('THROTTLED');
    if (slices.maySendRejection()) respondRejection(request, channel.identity, 'THROTTLED');
    else if (request instanceof ReadRequest) request.countResult(429);
  }

  /** A fenced copy can be inspected by name, but does not answer for the channel. */
  #receiveRead<Request extends ServiceRequest>(
    request: Request,
    isForChannel: IsForChannel,
    handle: (request: Request) => void,
  ): void {
    const { fence, identity } = this.#context.channel;
    this.#receive(request, 'read', isForChannel, () => {
      if (!fence.isHeld || !isForChannel(request)) handle(request);
      else respondRejection(request, identity, 'NO_ANSWER', { message: FENCED_MESSAGE });
    });
  }

  #handler(isForChannel: IsForChannel, handle: Handle): Handle {
    return (request) => this.#receiveRead(request, isForChannel, handle);
  }

  #readHandler(
    kind: ReadKind,
    isForChannel: IsForChannel,
    handle: (request: ReadRequest) => void,
  ): Handle {
    return (request) =>
      this.#receiveRead(new ReadRequest(request, kind, this.#context), isForChannel, handle);
  }

  /** Rejects the request and returns false if it specifies a different channel id. */
  #isForThisLedger(
    request: ServiceRequest,
    countRejection: (code: SubmissionCode) => void,
  ): boolean {
    const { name, identity } = this.#context.channel;
    const wanted = request.header(headerNames.channelId) ?? '';
    if (wanted === '' || wanted === identity.channelId) return true;
    if (!CHANNEL_ID.test(wanted)) {
      const message = `${headerNames.channelId} must be the hash of block 0: 64 lower-case hexadecimal characters.`;
      respondRejection(request, identity, 'BAD_HEADER', { message });
      return false;
    }
    countRejection('CHANNEL_MISMATCH');
    const { message } = channelMismatch(name, wanted, identity.channelId).error;
    respondRejection(request, identity, 'CHANNEL_MISMATCH', { message });
    return false;
  }

  /**
   * Creates a submission handler. An error while parsing fails only that request. An error while
   * enqueuing stops the channel on this orderer, because its state may be partially updated.
   */
  #submission(read: typeof readBatch): Pick<ServiceEndpoint, 'payloadBytesMax' | 'handle'> {
    const { channel, runOrFail } = this.#context;
    const handle: Handle = (request) => {
      const admit = read(this.#context, request);
      if (admit === null || runOrFail(admit)) return;
      respondRejection(request, channel.identity, 'INTERNAL');
    };
    const countRejection = (code: SubmissionCode) => countReason(channel.counters.rejected, code);
    // Any other member rejects a submission at once.
    const isLeader = () => channel.isLeader;
    return {
      // `read` rejects oversized requests itself, with a message that includes the limit.
      payloadBytesMax: Number.POSITIVE_INFINITY,
      handle: (request) => this.#receive(request, 'submission', isLeader, handle, countRejection),
    };
  }

  /**
   * Handles an `info` request for this channel that NATS delivered to the orderer-wide endpoint.
   */
  handleInfo(request: ServiceRequest): true {
    if (isDetour(request)) this.#handleNamedInfo(request);
    else handleInfoHere(this.#context, request);
    return true;
  }

  readonly #handleNamedInfo = this.#handler(isDetour, (request) =>
    (isDetour(request) ? handleInfo : handleInfoHere)(this.#context, request),
  );

  /**
   * The reason why clients should use another orderer, or null if this orderer is in the NATS queue
   * groups that all members share.
   */
  get #reasonToRedirect(): string | null {
    if (this.#hasLeft) return STOPPED_MESSAGE;
    if (this.#context.channel.fence.isFenced) return FENCED_MESSAGE;
    return this.#isShared ? null : NOT_A_MEMBER_MESSAGE;
  }

  // The subject and handler of each endpoint.

  /**
   * Returns the endpoints in the queue groups that all members share. One member handles each
   * request.
   */
  #sharedEndpoints(subjects: Subjects): ServiceEndpoint[] {
    const { name } = this.#context.channel;
    const fetch = this.#readHandler('fetch', always, (request) =>
      handleFetch(this.#context, request, () => this.#reasonToRedirect),
    );
    const transaction = this.#readHandler('fetch', always, (request) =>
      handleTransaction(this.#context, request),
    );
    const deliver = this.#readHandler('deliver', always, (request) =>
      this.#deliver.handle(request),
    );
    const info = this.#handler(always, (request) => handleInfo(this.#context, request));
    return [
      { name: 'fetch', subject: subjects.fetch(name), handle: fetch },
      { name: 'info', subject: subjects.info(name), handle: info },
      { name: 'transaction', subject: subjects.transaction(name), handle: transaction },
      { name: 'deliver', subject: subjects.deliver(name), handle: deliver },
    ];
  }

  #ownEndpoints(subjects: Subjects): ServiceEndpoint[] {
    const { channel, ordererName } = this.#context;
    const { name } = channel;
    const fetch = this.#readHandler('fetch', isDetour, (request) =>
      handleFetch(this.#context, request, null),
    );
    const deliver = this.#readHandler('deliver', always, (request) =>
      this.#deliver.handle(request, request.payload.subarray(DELIVER_PREFIX.length)),
    );
    const read: Handle = (request) => (isDeliverRequest(request) ? deliver : fetch)(request);
    const info = this.#handleNamedInfo;
    const [submit, batch] = [this.#submission(readSubmit), this.#submission(readBatch)];
    return [
      { name: 'fetch-here', subject: subjects.fetchFrom(name, ordererName), handle: read },
      { name: 'info-here', subject: subjects.infoFrom(name, ordererName), handle: info },
      { name: 'submit-here', subject: subjects.submitTo(name, ordererName), ...submit },
      { name: 'batch-here', subject: subjects.batchTo(name, ordererName), ...batch },
    ];
  }

  #leaderEndpoints(subjects: Subjects): ServiceEndpoint[] {
    const { channel } = this.#context;
    const { name } = channel;
    const configure: ServiceEndpoint = {
      name: 'configure',
      subject: subjects.configure(name),
      payloadBytesMax: CONFIGURE_BYTES_MAX,
      handle: (request) =>
        this.#receive(request, 'read', always, () => handleConfigure(channel, request)),
    };
    return [
      // Only administrators use `configure`, and they do not use per-user subjects.
      ...(subjects.user === null ? [configure] : []),
      { name: 'submit', subject: subjects.submit(name), ...this.#submission(readSubmit) },
      { name: 'batch', subject: subjects.batch(name), ...this.#submission(readBatch) },
    ];
  }

  #serve(
    description: string,
    endpointsOn: (subjects: Subjects) => readonly ServiceEndpoint[],
  ): Subscription {
    const { bus, channel, ordererName: orderer, subjects, version } = this.#context;
    return bus.serve({
      version,
      description,
      metadata: { channel: channel.name, orderer },
      endpoints: forAllSenders(subjects, endpointsOn),
    });
  }

  #serveReaders(): Subscription {
    return this.#serve('Cairn: blocks and information of a channel', (subjects) => [
      ...(this.#isShared ? this.#sharedEndpoints(subjects) : []),
      ...this.#ownEndpoints(subjects),
    ]);
  }

  // Lifecycle.

  /** Called when this orderer may have to leave or rejoin the shared queue groups. */
  eligibilityChanged(): void {
    if (this.#readers !== null && !this.#hasLeft && this.#shouldShare !== this.#isShared)
      this.#setShared(this.#shouldShare);
  }

  /**
   * Whether this orderer belongs in the NATS queue groups that all members share. An orderer with a
   * new data directory joins the groups once it has applied the configuration that lists the
   * directory, by which time it has nearly caught up. A member that is being removed leaves the
   * groups as soon as the removal starts, because the member might never learn that the removal has
   * completed.
   */
  get #shouldShare(): boolean {
    const { membership, fence } = this.#context.channel;
    const { isMember, isConfirmed, isInMembers } = membership;
    return isMember && isConfirmed && isInMembers && !fence.isHeld;
  }

  /**
   * Leaves the shared queue groups because the channel has stopped on this orderer and other
   * members are running.
   */
  leave(): void {
    this.#hasLeft = true;
    if (this.#isShared) this.#setShared(false);
  }

  #setShared(isShared: boolean): void {
    this.#isShared = isShared;
    const before = this.#readers;
    // Start the new service before closing the old one, so that this orderer's own subjects always
    // respond.
    this.#readers = this.#serveReaders();
    before?.close();
    if (isShared) this.#deliver.open();
    else this.#deliver.close(this.#reasonToRedirect ?? undefined);
  }

  setLeading(leads: boolean): void {
    if (leads === (this.#leader !== null)) return;
    this.#leader?.close();
    const description = 'Cairn: submissions to a channel, answered by its leader';
    this.#leader = leads
      ? this.#serve(description, (subjects) => this.#leaderEndpoints(subjects))
      : null;
  }

  delete(): void {
    this.#deliver.delete();
    this.close();
  }

  close(): void {
    this.setLeading(false);
    this.#held.close();
    this.#deliver.close();
    this.#readers?.close();
    this.#readers = null;
  }
}
