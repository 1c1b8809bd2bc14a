/**
 * Drives certification for all channels of an orderer. It lets each channel sign in rotation,
 * starts writing the records that their Merkle trees lack, and sends three kinds of
 * requests to other orderers, at most one of each kind at a time:
 *
 * - Contradictions: finds out why another voter signed a different tree (`contradictions.ts`).
 * - Missing handovers: fetches the signed proofs (handovers) of membership changes that happened
 *   while this orderer was down or before it joined.
 * - Stored handovers: the leader checks that a node has all handovers before promoting it, and
 *   checks the new voters before completing a membership change.
 *
 * If every member replies that it lacks a handover, the membership change is assumed to predate
 * handovers. That handover is not requested again until the next configuration change or restart.
 * If any member gave no clear reply, the request is repeated later, after the next missing
 * handover has been tried.
 */
import type { ChannelConfig } from '@cairn/ledger';
import { formatFetchRequest } from '@cairn/transport';
import type { Fetch, FetchCallback } from '../fetch-result.ts';
import type { Certification } from './certification.ts';

interface CertifiedChannel {
  readonly name: string;
  readonly isLeader: boolean;
  readonly config: Pick<ChannelConfig, 'members' | 'nodes'>;
  readonly certification: Certification;
}

export interface CertifierDependencies<Channel extends CertifiedChannel> {
  readonly ordererName: string;
  channels(): readonly Channel[];
  monotonicMs(): number;
  readonly fetch: Fetch;
  runOrFail(channel: Channel, work: () => void): void;
}

/**
 * The pause between requests, and the delay before a request without a reply is retried. Both are
 * in 100 ms ticks.
 */
const REQUEST_PAUSE_TICKS = 5;
const POSTPONED_RETRY_TICKS = 100;

export class Certifier<Channel extends CertifiedChannel> {
  readonly #deps: CertifierDependencies<Channel>;
  #isInvestigating = false;
  #isRequestPending = false;
  #pauseTicks = 0;
  /** The handover that is currently being requested from each member in turn. */
  #search = { handover: '', queried: 0, isUnsure: false };
  #candidates = 0;
  /**
   * Round-robin position among the channels in which the leader queries nodes about their
   * handovers.
   */
  #turn = 0;
  /**
   * Handovers that none of the responding members had. They are skipped for up to
   * `POSTPONED_RETRY_TICKS`.
   */
  readonly #postponed = new Set<string>();
  #ticks = 0;

  constructor(deps: CertifierDependencies<Channel>) {
    this.#deps = deps;
  }

  /** Call this every 100 ms. It visits each channel only once, because there may be a thousand. */
  tick(): void {
    const { channels, monotonicMs, runOrFail } = this.#deps;
    const nowMs = monotonicMs();
    for (const channel of channels()) {
      const { certification } = channel;
      if (certification.isDue(nowMs)) runOrFail(channel, () => certification.tick(nowMs));
      if (certification.contradictions.isDue(nowMs)) this.#investigate(channel);
      if (!certification.tree.isStored) certification.completeSoon();
      else certification.innerNodes.writeIfDue();
    }
    this.#requestHandovers();
  }

  #investigate(channel: Channel): void {
    if (this.#isInvestigating) return;
    const { fetch, runOrFail } = this.#deps;
    runOrFail(channel, () =>
      channel.certification.contradictions.investigate((orderer, request, done) => {
        this.#isInvestigating = true;
        fetch(orderer, channel.name, request, (result) => {
          this.#isInvestigating = false;
          this.#runIfOpen(channel, () => done(result));
        });
      }),
    );
  }

  /** Runs `work` unless the channel was closed while a request was in flight. */
  #runIfOpen(channel: Channel, work: () => void): void {
    if (this.#deps.channels().includes(channel)) this.#deps.runOrFail(channel, work);
  }

  #requestHandovers(): void {
    if (this.#ticks++ % POSTPONED_RETRY_TICKS === 0) this.#postponed.clear();
    if (this.#isRequestPending || this.#pauseTicks-- > 0) return;
    this.#pauseTicks = REQUEST_PAUSE_TICKS;
    const channels = this.#deps.channels();
    for (const channel of channels) {
      const { handovers } = channel.certification;
      const number = handovers.missing.find(
        (each) => handovers.mayStore(each) && !this.#postponed.has(`${channel.name}/${each}`),
      );
      if (number !== undefined) return this.#requestMissing(channel, number);
    }
    // The channels take turns. A node that is down never confirms its handovers, so always starting
    // with the same channel could starve the others.
    for (let looked = 0; looked < channels.length; looked++) {
      const channel = channels[this.#turn++ % channels.length]!;
      if (channel.isLeader && this.#queryCandidate(channel)) return;
    }
  }

  #request(channel: Channel, orderer: string, handover: number, done: FetchCallback): void {
    this.#isRequestPending = true;
    const request = formatFetchRequest({ kind: 'handover', block: handover });
    this.#deps.fetch(orderer, channel.name, request, (result) => {
      this.#isRequestPending = false;
      this.#runIfOpen(channel, () => done(result));
    });
  }

  /** Checks whether one node has all handovers. Returns false if there is no node to query. */
  #queryCandidate(channel: Channel): boolean {
    const { handovers } = channel.certification;
    const { newest } = handovers;
    if (newest === null) return false;
    const waiting = channel.config.nodes.filter((node) => handovers.needsQuery(node));
    const candidate = waiting[this.#candidates++ % Math.max(1, waiting.length)];
    if (candidate === undefined) return false;
    this.#request(channel, candidate.name, newest, ({ bytes }) => {
      if (bytes !== null && handovers.confirm(candidate.id, bytes)) this.#pauseTicks = 0;
    });
    return true;
  }

  #requestMissing(channel: Channel, number: number): void {
    const { handovers } = channel.certification;
    // Outgoing voters are not members any more, but may be the only ones that have the handover.
    const { members, nodes } = channel.config;
    const names = new Set([...nodes, ...members].map(({ name }) => name));
    const others = [...names].filter((name) => name !== this.#deps.ordererName);
    const handover = `${channel.name}/${number}`;
    // Start a new search if a different handover is missing now. This orderer might have created
    // the previous one itself in the meantime.
    if (this.#search.handover !== handover) {
      this.#search = { handover, queried: 0, isUnsure: false };
    }
    const search = this.#search;
    const other = others[search.queried];
    if (other === undefined) {
      // Postpone the handover even if it can still be created, so that it does not block the
      // searches of other channels.
      this.#postponed.add(handover);
      if (search.isUnsure) handovers.notFound(number);
      else handovers.giveUp(number);
      search.handover = '';
      return;
    }
    this.#request(channel, other, number, (result) => {
      search.queried += 1;
      // Other errors, such as an overload, do not show whether the member has the handover.
      search.isUnsure ||=
        result.kind === 'rejected' ? result.code !== 'BLOCK_NOT_FOUND' : result.kind === 'silent';
      if (result.kind !== 'found' || !handovers.accept(number, result.bytes)) return;
      search.handover = '';
      this.#pauseTicks = 0;
    });
  }
}
