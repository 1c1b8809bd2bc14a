/**
 * Handles `fetch` requests for a page of a key's versions. The versions are located first, and then
 * read one block at a time in the user's time slices.
 *
 * Invariant: "this is the newest version" and "no more versions" are linearizable. A page that
 * depends on a missing version is located after a quorum check (`linearizable-reads.ts`), once this
 * orderer has every block that the leader had committed. All other pages need no leader.
 */
import type { KeyQuery, KeyReply, KeyReplyEntry } from '@cairn/transport';
import type { LocatedVersions } from '../blocks/key-versions.ts';
import { assert } from '../errors.ts';
import { fetchMissing, respondOrFetch, respondWhenVisible } from './block-reads.ts';
import type { PendingRead } from './context.ts';
import { respondJson, respondRejection } from './replies.ts';
import { whenCaughtUp } from './transaction.ts';

/** The limit on unfinished pages in memory. Beyond it, a page ends after its first block. */
export const OPEN_KEY_PAGES_MAX = 64;
/** Only a page with a single entry can be larger. */
const PAGE_BYTES_MAX = 256 * 1024;
/** An upper bound on an entry's JSON without the payload. */
const ENTRY_OVERHEAD_BYTES = 1_400;
/** A page is truncated after this time, well before the client library's first attempt expires. */
const PAGE_MS_MAX = 250;

const NO_LEADER =
  'No leader is available to confirm which version of the key is the newest. Retry the request.';
const LAGGING_MESSAGE =
  'This orderer is still catching up with the leader. Retry to reach another orderer.';

export function handleKeyRead(pending: PendingRead, query: KeyQuery): void {
  // Orderers never send key requests, so other members may always be queried for a block.
  const reader = { ...pending, isShared: true };
  const { context, request, user } = reader;
  const { channel, queryLeader } = context;
  const { keys } = channel;
  // A search by time reads blocks, which may have to be fetched first.
  const retryAfterFetch = (work: () => void) => respondOrFetch(context, request, reader, work);

  retryAfterFetch(() => {
    const located = keys.startsAtNewest(query) ? null : keys.locate(query);
    if (located?.needsQuorumCheck === false) return respondPage(reader, query, located, null);
    // Committed versions stay readable without a leader, as a truncated page.
    const known = { places: located?.places ?? [], isTruncated: true, needsQuorumCheck: false };
    const giveUp = (code: 'NO_LEADER' | 'NO_ANSWER', message: string): void => {
      if (known.places.length === 0) respondRejection(request, channel.identity, code, { message });
      else respondPage(reader, query, known, null);
    };
    queryLeader(request, user, (leaderState) => {
      if (leaderState === null) return giveUp('NO_LEADER', NO_LEADER);
      const readConfirmed = (): void => {
        const { height } = channel;
        assert(height >= leaderState.height, 'a key must be searched with every committed block');
        respondPage(reader, query, keys.locate(query), height);
      };
      whenCaughtUp(reader, leaderState.height, () => {
        if (channel.height < leaderState.height) giveUp('NO_ANSWER', LAGGING_MESSAGE);
        else retryAfterFetch(readConfirmed);
      });
    });
  });
}

/** `height` is the channel's height if the versions were located after a quorum check. */
function respondPage(
  reader: PendingRead,
  query: KeyQuery,
  { places, isTruncated, needsQuorumCheck }: LocatedVersions,
  height: number | null,
): void {
  const { context, request, user } = reader;
  const { channel, clock, slices, keyPages } = context;
  const { keys, identity } = channel;
  const isConfirmed = !needsQuorumCheck || height !== null;
  assert(isConfirmed, 'a version must not be reported as missing without a quorum check');
  const deadlineMs = clock.monotonicMs() + PAGE_MS_MAX;
  const entries: KeyReplyEntry[] = [];
  let bytes = 0;

  /**
   * Adds the versions of the next block. Returns null if the page can continue, and otherwise
   * whether it is truncated. Adds nothing if it throws.
   */
  const addBlock = (): boolean | null => {
    const rest = places.slice(entries.length);
    const number = rest[0]?.block;
    if (number === undefined || keys.isPastEnd(query, number)) return false;
    const end = rest.findIndex(({ block }) => block !== number);
    for (const entry of keys.prove(query.key, number, end < 0 ? rest : rest.slice(0, end))) {
      bytes += entry.payload.length + ENTRY_OVERHEAD_BYTES;
      if (bytes > PAGE_BYTES_MAX && entries.length > 0) return true;
      entries.push(entry);
    }
    return end < 0 ? isTruncated : null;
  };
  const respond = (truncated: boolean): void => {
    const page = { key: query.key, entries, truncated, height };
    respondJson(request, identity, { status: 200, ...identity, ...page } satisfies KeyReply);
  };
  const finish = (truncated: boolean): void => {
    keyPages.giveBack(user);
    respond(truncated);
  };
  const next = (): void =>
    slices.resume(user, () => {
      const leftMs = deadlineMs - clock.monotonicMs();
      let truncated: boolean | null;
      try {
        truncated = leftMs > 0 ? addBlock() : true;
      } catch (error) {
        const fetched = (failure: unknown) => (failure === null ? next() : finish(true));
        return fetchMissing(context, error, reader, leftMs, fetched);
      }
      if (truncated === null) next();
      else finish(truncated);
    });

  // A failure to read the first block fails the request. Later failures truncate the page.
  respondWhenVisible(reader, Math.max(0, ...places.map(({ block }) => block)), () => {
    const truncated = addBlock();
    if (truncated !== null || !keyPages.take(user)) respond(truncated ?? true);
    else next();
  });
}
