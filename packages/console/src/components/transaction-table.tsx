/** The table of transactions that the channel, key and block pages share. */
import { authorsOf, encodeKey, nobleCrypto } from '@cairn/ledger';
import { useMemo } from 'preact/hooks';
import { blockHref, transactionHref } from '../browser/routes.ts';
import type { WatchProps } from '../model/channel-watch.ts';
import type { Row } from '../model/transaction-rows.ts';
import { faultIn, isCertified } from '../model/verification.ts';
import { countText, numberText, zoneText } from '../text/format.ts';
import { Head } from './fields.tsx';
import { useLoaded } from './loading.tsx';
import { Time } from './time.tsx';

export function TransactionTable({ watch, rows }: WatchProps & { readonly rows: readonly Row[] }) {
  const { channel } = watch.info;
  const times = rows.flatMap(({ checked }) => checked.header?.timestampMs ?? []);
  // Rows have different UTC offsets if daylight saving time started or ended between their
  // timestamps.
  const [zone, otherZone] = new Set(times.map((atMs) => zoneText(atMs)));
  const hasOneZone = zone !== undefined && otherZone === undefined;
  const time = hasOneZone ? `Time (${zone})` : 'Time';
  const hasAuthors = rows.some(({ transaction }) => transaction?.author !== undefined);
  return (
    <table class={hasOneZone ? 'transactions one-zone' : 'transactions'}>
      <Head
        names={[time, 'Id', 'Payload preview', 'Block', 'Verification', hasAuthors && 'Author']}
      />
      <tbody>
        {rows.map((row) => (
          <tr key={`${row.block}-${row.index}-${row.id}`}>
            <td>{row.id !== null && <Time atMs={row.checked.header!.timestampMs} />}</td>
            <td>
              {row.id !== null && (
                <a class="transaction-id" href={transactionHref(channel, row.id)}>
                  <code>{row.id}</code>
                </a>
              )}
            </td>
            <td>
              <PayloadPreview row={row} />
            </td>
            <td>
              <a href={blockHref(channel, row.block)}>{numberText(row.block)}</a>
            </td>
            <td>
              <State watch={watch} row={row} />
            </td>
            {hasAuthors && <td>{row.transaction && <Author row={row} length={16} />}</td>}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

/** Shows a key only if its signature is valid: without a list of writers, orderers do not check. */
export function Author({ row, length }: { readonly row: Row; readonly length?: number }) {
  const { block } = row.checked;
  const { author } = row.transaction!;
  const verify = () => authorsOf(nobleCrypto).isSigned(row.transaction!, block!.header.channelId);
  const isSigned = useMemo(verify, [block, row.index]);
  if (author === undefined) return <span class="quiet">none</span>;
  if (!isSigned) return <span class="bad">✗ invalid signature</span>;
  const key = encodeKey(author);
  return <code title={key}>{length ? `${key.slice(0, length)}…` : key}</code>;
}

const PREVIEW_FIELDS_MAX = 8;

function PayloadPreview({ row: { id, text, fields = [] } }: { readonly row: Row }) {
  if (id === null) return <span class="bad">{text}</span>;
  if (fields.length === 0) return <code>{text}</code>;
  const omitted = fields.length - PREVIEW_FIELDS_MAX;
  return (
    <div class="json-fields">
      {fields.slice(0, PREVIEW_FIELDS_MAX).map(([name, value], at) => (
        <span key={at} translate={false}>
          <bdi class="quiet">{name}</bdi> <code dir="ltr">{value}</code>{' '}
        </span>
      ))}
      {omitted > 0 && <span class="quiet">… {countText(omitted, 'more field')}</span>}
    </div>
  );
}

const states = {
  signed: ['quiet', '✓ signed', 'Signed by one orderer. Not yet confirmed by a majority.'],
  certified: ['good', '✓ certified', 'Signed by a majority of the voters.'],
  failed: ['bad', '✗ failed', 'Open the block for details.'],
} as const;

function State({ watch, row }: WatchProps & { readonly row: Row }) {
  const isCovered = row.block < (watch.certified.height ?? 0);
  const loaded = useLoaded(
    `${row.block}/${isCovered}`,
    async () => (isCovered ? watch.verification.checkCertified(row.block) : row.checked),
    (checked) => isCovered && faultIn(checked) === null && !isCertified(checked),
  );
  const checked = loaded.state === 'loaded' ? loaded.value : row.checked;
  const passed = isCertified(checked) ? 'certified' : 'signed';
  const [tone, text, title] =
    states[row.id === null || faultIn(checked) !== null ? 'failed' : passed];
  return (
    <span class={`state ${tone}`} title={title}>
      {text}
    </span>
  );
}

/** Links to the neighboring pages. A link is disabled if its URL is false. */
export function Pager(props: { readonly newer: string | false; readonly older: string | false }) {
  const link = (href: string | false, text: string) =>
    href === false ? (
      <button type="button" disabled>
        {text}
      </button>
    ) : (
      <a class="button" href={href}>
        {text}
      </a>
    );
  return (
    <nav class="pager" aria-label="Pages">
      {link(props.newer, '← Newer')}
      {link(props.older, 'Older →')}
    </nav>
  );
}
