/**
 * Handles `fetch` requests for a page of a key's versions. The versions are located first, and then
 * read one block at a time in the user's time slices.
 *
 * Invariant: "this is the newest version" and "no more versions" are linearizable. A page that
 * depends on a missing version is located after a quorum check (`linearizable-reads.ts`), once this
 * orderer has every block that the leader had committed. All other pages need no leader.
 */
import { concatBytes, toBase64 } from '@cairn/ledger';
import type { KeyQuery, KeyReply, KeyReplyEntry } from '@cairn/transport';
import type { LocatedVersions, SearchProgress, VersionPosition } from '../blocks/key-versions.ts';
import { assert } from '../errors.ts';
import type { PendingRead } from '../requests/context.ts';
import { respondJson, respondRejection } from '../requests/replies.ts';
import { fetchMissing, respondOrFetch, respondWhenVisible } from './block-reads.ts';
import { whenCaughtUp } from './transaction.ts';

/** The limit on unfinished pages in memory. Beyond it, a page ends after its first block. */
export const OPEN_KEY_PAGES_MAX = 64;
/** Only a page with a single entry can be larger. */
const PAGE_BYTES_MAX = 256 * 1024;
/** An upper bound on an entry's JSON without the payload and the tree path. */
const ENTRY_OVERHEAD_BYTES = 1_400;
/**
 * The time for a page's search, and again for reading its blocks. The page is then truncated, well
 * before the client library's first attempt expires.
 */
const PAGE_MS_MAX = 250;

const NO_LEADER_MESSAGE =
  'No leader is available to confirm which version of the key is the newest. Retry the request.';
const LAGGING_MESSAGE =
  'This orderer is still catching up with the leader. Retry to reach another orderer.';

/** An open page can take another block. A truncated page omits versions that the query matches. */
type PageState = 'open' | 'complete' | 'truncated';

export class KeyRead {
  readonly #reader: PendingRead;
  readonly #query: KeyQuery;
  readonly #treeSize: number | null;
  readonly #entries: KeyReplyEntry[] = [];
  readonly #found = new Map<number, VersionPosition>();
  #bytes = 0;
  /** The channel's height when the versions were located after a quorum check. */
  #confirmedHeight: number | null = null;

  constructor(pending: PendingRead, query: KeyQuery, treeSize: number | null) {
    // Orderers never send key requests, so other members may always be queried for a block.
    this.#reader = { ...pending, isShared: true };
    this.#query = query;
    this.#treeSize = treeSize;
  }

  start(): void {
    const { keys } = this.#reader.context.channel;
    this.#search(
      (progress) => (keys.startsAtNewest(this.#query) ? null : keys.locate(this.#query, progress)),
      (located) => {
        if (located?.needsQuorumCheck === false) this.#read(located);
        else this.#checkQuorum(located?.positions ?? []);
      },
    );
  }

  #checkQuorum(known: LocatedVersions['positions']): void {
    const { context, request, user } = this.#reader;
    const { channel, queryLeader } = context;
    // Committed versions stay readable without a leader, as a truncated page.
    const giveUp = (code: 'NO_LEADER' | 'NO_ANSWER', message: string): void => {
      if (known.length === 0) respondRejection(request, channel.identity, code, { message });
      else this.#read({ positions: known, isTruncated: true, needsQuorumCheck: false });
    };
    queryLeader(request, user, (leaderState) => {
      if (leaderState === null) return giveUp('NO_LEADER', NO_LEADER_MESSAGE);
      whenCaughtUp(this.#reader, leaderState.height, () => {
        if (channel.height < leaderState.height) giveUp('NO_ANSWER', LAGGING_MESSAGE);
        else this.#readConfirmed(leaderState.height);
      });
    });
  }

  #readConfirmed(leaderHeight: number): void {
    const { channel } = this.#reader.context;
    const locate = (progress: SearchProgress): LocatedVersions => {
      assert(channel.height >= leaderHeight, 'a key must be searched with every committed block');
      this.#confirmedHeight = channel.height;
      return channel.keys.locate(this.#query, progress);
    };
    this.#search(locate, (located) => this.#read(located));
  }

  #read(located: LocatedVersions): void {
    const { context, user } = this.#reader;
    const { clock, keyPages } = context;
    const isConfirmed = !located.needsQuorumCheck || this.#confirmedHeight !== null;
    assert(isConfirmed, 'a version must not be reported as missing without a quorum check');
    const deadlineMs = clock.monotonicMs() + PAGE_MS_MAX;
    const newestBlock = Math.max(0, ...located.positions.map(({ block }) => block));
    // A failure to read the first block fails the request. Later failures truncate the page.
    respondWhenVisible(this.#reader, newestBlock, () => {
      const page = context.prefetcher.attempt('random', () => this.#addBlock(located));
      if (page === 'open' && keyPages.take(user)) this.#continue(located, deadlineMs);
      else this.#respond(page !== 'complete');
    });
  }

  #continue(located: LocatedVersions, deadlineMs: number): void {
    const { context, user } = this.#reader;
    const { clock, slices, keyPages } = context;
    const finish = (isTruncated: boolean): void => {
      keyPages.giveBack(user);
      this.#respond(isTruncated);
    };
    const next = (): void => this.#continue(located, deadlineMs);
    slices.resume(user, () => {
      const leftMs = deadlineMs - clock.monotonicMs();
      let page: PageState = 'truncated';
      try {
        if (leftMs > 0) page = context.prefetcher.attempt('random', () => this.#addBlock(located));
      } catch (error) {
        const fetched = (failure: unknown) => (failure === null ? next() : finish(true));
        return fetchMissing(context, error, this.#reader, leftMs, fetched);
      }
      if (page === 'open') next();
      else finish(page === 'truncated');
    });
  }

  /** Adds the versions of the next block to the page. Adds nothing if it throws. */
  #addBlock({ positions, isTruncated }: LocatedVersions): PageState {
    const { keys, certification } = this.#reader.context.channel;
    const rest = positions.slice(this.#entries.length);
    const number = rest[0]?.block;
    if (number === undefined || keys.isPastEnd(this.#query, number)) return 'complete';
    const end = rest.findIndex(({ block }) => block !== number);
    const entries = keys.prove(this.#query.key, number, end < 0 ? rest : rest.slice(0, end));
    const path = this.#treeSize === null ? null : certification.pathOf(number, this.#treeSize);
    if (path !== null) entries[0] = { ...entries[0]!, treePath: toBase64(concatBytes(...path)) };
    for (const entry of entries) {
      this.#bytes += entry.payload.length + (entry.treePath?.length ?? 0) + ENTRY_OVERHEAD_BYTES;
      if (this.#bytes > PAGE_BYTES_MAX && this.#entries.length > 0) return 'truncated';
      this.#entries.push(entry);
    }
    if (end >= 0) return 'open';
    return isTruncated ? 'truncated' : 'complete';
  }

  #respond(truncated: boolean): void {
    const { context, request } = this.#reader;
    const { identity } = context.channel;
    const page = { entries: this.#entries, truncated, height: this.#confirmedHeight };
    const reply: KeyReply = { status: 200, ...identity, key: this.#query.key, ...page };
    respondJson(request, identity, reply);
  }

  /**
   * Repeats `locate` until it has had every record that it needs. Records may have to be prefetched,
   * and a search by time also reads blocks, which may have to be fetched.
   */
  #search<Result>(
    locate: (progress: SearchProgress) => Result,
    done: (result: Result) => void,
  ): void {
    const { context, request } = this.#reader;
    const { clock, prefetcher } = context;
    const deadlineMs = clock.monotonicMs() + PAGE_MS_MAX;
    respondOrFetch(context, request, this.#reader, () => {
      const progress = { found: this.#found, isLate: clock.monotonicMs() > deadlineMs };
      done(prefetcher.attempt('random', () => locate(progress)));
    });
  }
}
