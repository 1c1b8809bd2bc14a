/** The history of one key, newest version first. */

import { type KeyStart, keyHref } from '../browser/routes.ts';
import { useLoaded, WhenLoaded } from '../components/loading.tsx';
import { INVALID_TIME_MESSAGE, TimeJump } from '../components/time-jump.tsx';
import { Pager, TransactionTable } from '../components/transaction-table.tsx';
import { keyPage, newestVersion } from '../model/api.ts';
import type { ChannelWatch, WatchProps } from '../model/channel-watch.ts';
import { PAGE_ROWS, type Row, rowAt } from '../model/transaction-rows.ts';
import { transactionIn } from '../model/verification.ts';
import { countText, timeText } from '../text/format.ts';

/** Returns the first version on the page, 0 if there is none, or null for the newest. */
async function findFirstShownVersion(
  watch: ChannelWatch,
  key: string,
  start: KeyStart,
): Promise<number | null> {
  if (start.kind !== 'time') return start.kind === 'version' ? start.version : 0;
  // Times are displayed in whole seconds, so include the entire second.
  const until = new Date(start.atMs + 1_000).toISOString();
  const { entries } = await keyPage(watch.info, key, `newest=true&until=${until}`);
  return entries[0]?.version ?? 0;
}

async function loadHistory(watch: ChannelWatch, key: string, start: KeyStart) {
  const newest = await newestVersion(watch.info, key);
  const top =
    newest === 0 ? 0 : Math.min((await findFirstShownVersion(watch, key, start)) ?? newest, newest);
  const after = Math.max(0, top - PAGE_ROWS);
  const entries = [];
  // The gateway returns fewer entries than requested if their payloads are large.
  for (let next: number | null = after; next !== null && next < top;) {
    const page = await keyPage(watch.info, key, `after=${next}&limit=${top - next}`);
    entries.push(...page.entries);
    next = page.next;
  }
  const [first, last] = [entries[0]?.block ?? 0, entries.at(-1)?.block ?? 0];
  // Each entry needs its block and the previous one, so a range of this size costs no more.
  if (last - first < 2 * entries.length) watch.verification.prefetch(first, last);
  const rows = entries.map(async ({ block, index }, at): Promise<Row> => {
    const checked = await watch.verification.check(block);
    const { fault } = transactionIn(checked, index, `${key}@${after + at + 1}`);
    return fault === null
      ? rowAt(checked, { block, index })
      : { block, index, checked, id: null, text: fault };
  });
  return { newest, top, after, rows: (await Promise.all(rows)).reverse() };
}

export function KeyPage(props: WatchProps & { readonly name: string; readonly start: KeyStart }) {
  const { watch, name, start } = props;
  const { channel } = watch.info;
  const atMs = start.kind === 'time' ? start.atMs : null;
  const loaded = useLoaded(JSON.stringify([name, start]), () => loadHistory(watch, name, start));
  return (
    <article class="page wide">
      <div class="title">
        <h1>
          History of <code>{name}</code>
        </h1>
        <div class="filters">
          <TimeJump href={keyHref(channel, name)} atMs={atMs} />
        </div>
      </div>
      <WhenLoaded loaded={loaded}>
        {({ newest, top, after, rows }) =>
          newest === 0 ? (
            <p>{channel} has no key with this name.</p>
          ) : (
            <>
              <p class="quiet">
                {countText(newest, 'version')}, newest first.
                {atMs !== null && ` Showing versions up to ${timeText(atMs)}.`}
              </p>
              {top > 0 ? (
                <TransactionTable watch={watch} rows={rows} />
              ) : (
                <p>
                  {atMs === null
                    ? INVALID_TIME_MESSAGE
                    : 'The key had no versions yet at that time.'}
                </p>
              )}
              <Pager
                newer={top < newest && keyHref(channel, name, top + PAGE_ROWS)}
                older={after > 0 && keyHref(channel, name, after)}
              />
            </>
          )
        }
      </WhenLoaded>
    </article>
  );
}
