/** The block page: the transactions, verification results and the annotated header. */
import { useMemo, useState } from 'preact/hooks';
import { blockHref } from '../browser/routes.ts';
import { ConfigSection } from '../components/config-section.tsx';
import { type Field, Fields } from '../components/fields.tsx';
import { useLoaded, WhenLoaded } from '../components/loading.tsx';
import { SaveGenesis } from '../components/save-button.tsx';
import { Time } from '../components/time.tsx';
import { Pager, TransactionTable } from '../components/transaction-table.tsx';
import { channelPath, hasToken } from '../model/api.ts';
import type { CheckedProps, WatchProps } from '../model/channel-watch.ts';
import { rowAt, rowCountOf } from '../model/transaction-rows.ts';
import { type Check, type CheckedBlock, faultIn, isCertified } from '../model/verification.ts';
import { agoText, bytesText, countText, numberText } from '../text/format.ts';

export function BlockPage({ watch, number }: WatchProps & { readonly number: number }) {
  const { channel, channelId } = watch.info;
  const loaded = useLoaded(`${channelId}/${number}`, () =>
    watch.verification.checkCertified(number),
  );
  return (
    <article class="page wide">
      <div class="title">
        <h1>Block {numberText(number)}</h1>
        {number === 0 && <SaveGenesis watch={watch} />}
        <Pager
          newer={number + 1 < watch.height && blockHref(channel, number + 1)}
          older={number > 0 && blockHref(channel, number - 1)}
        />
      </div>
      <WhenLoaded loaded={loaded}>
        {(checked) => (
          <>
            <Transactions key={number} watch={watch} checked={checked} />
            <Verification checked={checked} />
            <Header watch={watch} checked={checked} />
          </>
        )}
      </WhenLoaded>
    </article>
  );
}

const passedText: Readonly<Record<Check['name'], string>> = {
  bytes: 'The data is a valid block with this number in this channel.',
  transactions: 'The transactions hash to the transactions root in the header.',
  signature:
    'Signed by a member of the channel. Membership is traced back to the genesis block, whose hash is the channel id.',
  link: 'The previous hash in the header matches the previous block.',
  certified: 'A majority of the voters has certified this block.',
};

/** The genesis block has no predecessor and no signature. */
const genesisPassedText: Readonly<Record<Check['name'], string>> = {
  ...passedText,
  signature: 'Its hash is the channel id, so it needs no signature.',
  link: 'It is the first block.',
};

function Verification({ checked }: { readonly checked: CheckedBlock }) {
  const texts = checked.header?.number === 0 ? genesisPassedText : passedText;
  const isGood = faultIn(checked) === null;
  return (
    <section class="verification">
      <h2 class={isGood ? 'good' : 'bad'}>
        {isGood ? '✓ Verified by this browser' : '✗ This block failed verification'}
      </h2>
      <ol>
        {checked.checks.map(({ name, fault }) => (
          <li key={name} class={fault === null ? '' : 'bad'}>
            <b class={fault === null ? 'good' : 'bad'}>{fault === null ? '✓' : '✗'}</b>{' '}
            {fault ?? texts[name]}
          </li>
        ))}
        {isGood && !isCertified(checked) && (
          <li class="quiet">This block is not yet certified by a majority of the voters.</li>
        )}
      </ol>
    </section>
  );
}

function Header({ watch, checked: { header, byteCount } }: CheckedProps) {
  const { channel } = watch.info;
  if (header === null) return null;
  const { configNumber, number, timestampMs } = header;
  const isFirst = number === 0;
  const previousHash = <code>{header.previousHash}</code>;
  const fields: readonly Field[] = [
    ['hash', <code>{header.hash}</code>, 'SHA-256 of the header; the next block contains it'],
    [
      'previous hash',
      isFirst ? previousHash : <a href={blockHref(channel, number - 1)}>{previousHash}</a>,
      'links this block to the previous one',
    ],
    [
      'transactions root',
      <code>{header.transactionsRoot}</code>,
      'Merkle root of the transactions',
    ],
    [
      'ordered',
      <Time atMs={timestampMs} />,
      `${agoText(Date.now() - timestampMs)}, by the leader's clock`,
    ],
    [
      'leader',
      header.proposer ?? 'none (genesis block)',
      isFirst ? 'created with the channel' : `signed this block in term ${header.term}`,
    ],
    [
      'settings',
      <a href={blockHref(channel, configNumber)}>block {numberText(configNumber)}</a>,
      "the config block in effect, which includes the orderers' keys",
    ],
    [
      'signature',
      <code>{header.signature}</code>,
      isFirst ? 'all zeros: the genesis block is not signed' : 'Ed25519, over the hash',
    ],
    [
      'size',
      bytesText(byteCount),
      `${countText(header.transactionCount, 'transaction')} of ${bytesText(header.bodyBytes)}`,
    ],
  ];
  const path = `${channelPath(channel)}/blocks/${number}`;
  return (
    <section>
      <h2>Header</h2>
      <Fields fields={fields} />
      <p>
        {!hasToken() && <a href={path}>JSON</a>}{' '}
        <code>curl -H 'Accept: application/octet-stream' {`${location.origin}${path}`}</code>{' '}
        returns the raw bytes
      </p>
    </section>
  );
}

const INITIAL_ROWS = 50;

function Transactions({ watch, checked }: CheckedProps) {
  const [count, setCount] = useState(INITIAL_ROWS);
  const total = rowCountOf(checked);
  const block = checked.header?.number ?? 0;
  const rows = useMemo(
    () =>
      Array.from({ length: Math.min(count, total) }, (_, index) =>
        rowAt(checked, { block, index }),
      ),
    [checked, count],
  );
  // If verification failed, the verification section comes first and explains the failure.
  if (faultIn(checked) !== null) return null;
  if (checked.header?.kind === 'config') return <ConfigSection watch={watch} checked={checked} />;
  return (
    <>
      <p class="quiet">{countText(total, 'transaction')}, in ledger order.</p>
      <TransactionTable watch={watch} rows={rows} />
      {count < total && (
        <button type="button" onClick={() => setCount(count + 4 * INITIAL_ROWS)}>
          Show more
        </button>
      )}
    </>
  );
}
