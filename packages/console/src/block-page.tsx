/** The block page: verification results, the annotated header and the transactions. */
import { useState } from 'preact/hooks';
import { channelPath, hasToken } from './api.ts';
import { ConfigSection } from './config-section.tsx';
import { type Field, Fields } from './fields.tsx';
import { useLoaded, WhenLoaded } from './loading.tsx';
import { Payload } from './payload.tsx';
import { blockHref, transactionHref } from './places.ts';
import { agoText, bytesText, countText, numberText } from './text.ts';
import { type Check, type CheckedBlock, faultIn, transactionsOf } from './verification.ts';
import type { CheckedProps, WatchProps } from './watch.ts';

export function BlockPage({ watch, number }: WatchProps & { readonly number: number }) {
  const { channel, channelId } = watch.info;
  const loaded = useLoaded(`${channelId}/${number}`, () =>
    watch.verification.checkCertified(number),
  );
  return (
    <article class="page">
      <nav class="pager" aria-label="Blocks">
        {number > 0 && (
          <a href={blockHref(channel, number - 1)} rel="prev">
            ← {numberText(number - 1)}
          </a>
        )}
        <a href={blockHref(channel, number + 1)} rel="next">
          {numberText(number + 1)} →
        </a>
      </nav>
      <h1>Block {numberText(number)}</h1>
      <WhenLoaded loaded={loaded}>
        {(checked) => (
          <>
            <Verification checked={checked} />
            <Header watch={watch} checked={checked} />
            <Transactions watch={watch} checked={checked} />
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
const passedTextOfFirst: Readonly<Record<Check['name'], string>> = {
  ...passedText,
  signature: 'Its hash is the channel id, so it needs no signature.',
  link: 'It is the first block.',
};

function Verification({ checked }: { readonly checked: CheckedBlock }) {
  const texts = checked.header?.number === 0 ? passedTextOfFirst : passedText;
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
        {isGood && !checked.checks.some(({ name }) => name === 'certified') && (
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
  const ordered = `${new Date(timestampMs).toLocaleString()} (${agoText(Date.now() - timestampMs)})`;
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
    ['ordered', <time dateTime={header.timestamp}>{ordered}</time>, "by the leader's clock"],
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

const SHOWN_FIRST = 50;

function Transactions({ watch, checked }: CheckedProps) {
  const [count, setCount] = useState(SHOWN_FIRST);
  if (checked.block === null) return null;
  if (checked.block.header.kind === 'config') {
    return <ConfigSection watch={watch} checked={checked} />;
  }
  const total = checked.block.body.count;
  return (
    <section>
      <h2>{countText(total, 'transaction')}</h2>
      <ol class="transactions" start={0}>
        {transactionsOf(checked.block, count).map(({ id, payload }) => (
          <li key={id}>
            <a href={transactionHref(watch.info.channel, id)}>
              <code>{id}</code>
            </a>
            <Payload payload={payload} isShort />
          </li>
        ))}
      </ol>
      {count < total && (
        <button type="button" onClick={() => setCount(count + 10 * SHOWN_FIRST)}>
          Show more
        </button>
      )}
    </section>
  );
}
