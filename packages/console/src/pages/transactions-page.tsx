/**
 * Lists a channel's transactions, newest first. The page updates live unless its URL specifies a
 * position or a time. Pausing therefore only navigates to the URL of the rows on display.
 */

import { navigate } from '../browser/navigation.ts';
import { channelHref, keyHref, type ListStart, listHref } from '../browser/routes.ts';
import { useLoaded, WhenLoaded } from '../components/loading.tsx';
import { createSubmitHandler, INVALID_TIME_MESSAGE, TimeJump } from '../components/time-jump.tsx';
import { Pager, TransactionTable } from '../components/transaction-table.tsx';
import { firstBlockSince } from '../model/api.ts';
import type { ChannelWatch, WatchProps } from '../model/channel-watch.ts';
import { PAGE_ROWS, type Row, readRows, rowCountOf } from '../model/transaction-rows.ts';
import { timeText } from '../text/format.ts';

const LIVE_INTERVAL_MS = 500;
const END = Number.POSITIVE_INFINITY;

interface Page {
  readonly rows: readonly Row[];
  /**
   * True if the page ends at a time that is later than the newest block, so that more transactions
   * can still appear on it.
   */
  readonly canGrow?: boolean;
}

async function loadPage(watch: ChannelWatch, start: ListStart): Promise<Page> {
  if (start.kind === 'invalid-time') return { rows: [] };
  const { verification: source, height } = watch;
  if (start.kind === 'from') return { rows: await readRows(source, height, start, -1) };
  if (start.kind === 'after') {
    const rows = await readRows(source, height, { ...start, index: start.index + 1 }, 1);
    if (rows.length === PAGE_ROWS) return { rows: rows.reverse() };
  }
  // Times are displayed in whole seconds, so include the entire second.
  const next = start.kind === 'time' ? await firstBlockSince(watch.info, start.atMs + 1_000) : null;
  const rows = await readRows(source, height, { block: (next ?? END) - 1, index: END }, -1);
  return { rows, canGrow: start.kind === 'time' && next === null };
}

export function TransactionsPage({ watch, start }: WatchProps & { readonly start: ListStart }) {
  const { channel } = watch.info;
  const isLive = start.kind === 'live';
  const load = () => loadPage(watch, start);
  const loaded = useLoaded(JSON.stringify(start), load, () => isLive, LIVE_INTERVAL_MS);
  const { rows, canGrow }: Page = loaded.state === 'loaded' ? loaded.value : { rows: [] };
  const [first, last] = [rows[0], rows.at(-1)];
  const toggle = () =>
    navigate(isLive && first ? listHref(channel, 'from', first) : channelHref(channel));
  const hasNewer = (row: Row) =>
    !isLive && (row.block < watch.height - 1 || row.index < rowCountOf(row.checked) - 1);
  const before = ({ block, index }: Row) =>
    index > 0 ? { block, index: index - 1 } : { block: block - 1 };
  return (
    <article class="page wide">
      <div class="title">
        <h1>Transactions</h1>
        <span class={`health ${isLive && watch.outage === null ? 'good' : 'quiet'}`}>
          {isLive ? 'Live' : 'Paused'}
        </span>
        <button type="button" onClick={toggle}>
          {isLive ? 'Pause' : 'Go live'}
        </button>
        <Filters channel={channel} atMs={start.kind === 'time' ? start.atMs : null} />
      </div>
      {start.kind === 'time' && (
        <p class="quiet">
          Showing transactions up to {timeText(start.atMs)}.
          {canGrow && ' No block is later than this time yet, so more transactions can be added.'}
        </p>
      )}
      <WhenLoaded loaded={loaded}>
        {() =>
          first === undefined || last === undefined ? (
            <p>
              {start.kind === 'invalid-time'
                ? INVALID_TIME_MESSAGE
                : 'The channel did not exist yet at that time.'}
            </p>
          ) : (
            <>
              <TransactionTable watch={watch} rows={rows} />
              <Pager
                newer={hasNewer(first) && listHref(channel, 'after', first)}
                older={last.block > 0 && listHref(channel, 'from', before(last))}
              />
            </>
          )
        }
      </WhenLoaded>
    </article>
  );
}

function Filters({ channel, atMs }: { readonly channel: string; readonly atMs: number | null }) {
  return (
    <div class="filters">
      <TimeJump href={channelHref(channel)} atMs={atMs} />
      <form onSubmit={createSubmitHandler((key) => keyHref(channel, key))}>
        <label>
          <small>Key</small>
          <input required placeholder="account-7" spellcheck={false} />
        </label>
        <button type="submit">History</button>
      </form>
    </div>
  );
}
