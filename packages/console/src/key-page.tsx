/** The history of one key, newest version first. */
import { keyPage, newestVersion } from './api.ts';
import { useLoaded, WhenLoaded } from './loading.tsx';
import { keyHref } from './places.ts';
import { countText } from './text.ts';
import { PAGE_ROWS, type Row, rowAt } from './transaction-rows.ts';
import { Pager, TransactionTable } from './transaction-table.tsx';
import { transactionIn } from './verification.ts';
import type { ChannelWatch, WatchProps } from './watch.ts';

async function loadHistory(watch: ChannelWatch, key: string, from: number | null) {
  const newest = await newestVersion(watch.info, key);
  const top = Math.min(from ?? newest, newest);
  const after = Math.max(0, top - PAGE_ROWS);
  const entries = [];
  // The gateway returns fewer entries than requested if their payloads are large.
  for (let next: number | null = after; next !== null && next < top; ) {
    const page = await keyPage(watch.info, key, `after=${next}&limit=${top - next}`);
    entries.push(...page.entries);
    next = page.next;
  }
  const rows = entries.map(async ({ block, index }, at): Promise<Row> => {
    const checked = await watch.verification.check(block);
    const { fault } = transactionIn(checked, index, `${key}@${after + at + 1}`);
    return fault === null
      ? rowAt(checked, { block, index })
      : { block, index, checked, id: null, text: fault };
  });
  return { newest, top, after, rows: (await Promise.all(rows)).reverse() };
}

export function KeyPage(
  props: WatchProps & { readonly name: string; readonly from: number | null },
) {
  const { watch, name, from } = props;
  const { channel } = watch.info;
  const loaded = useLoaded(`${name}/${from}`, () => loadHistory(watch, name, from));
  return (
    <article class="page wide">
      <h1>
        History of <code>{name}</code>
      </h1>
      <WhenLoaded loaded={loaded}>
        {({ newest, top, after, rows }) =>
          newest === 0 ? (
            <p>{channel} has no key with this name.</p>
          ) : (
            <>
              <p class="quiet">{countText(newest, 'version')}, newest first.</p>
              <TransactionTable watch={watch} rows={rows} />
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
