/** The transaction page: its state, its position, and its payload from the verified block. */
import { type ChannelSummary, isKey, transactionPlace, transactionProof } from './api.ts';
import { Fields } from './fields.tsx';
import { useLoaded, WhenLoaded } from './loading.tsx';
import { Payload } from './payload.tsx';
import { blockHref, keyHref, verifierHref } from './places.ts';
import { SaveButton, SaveGenesis } from './save-button.tsx';
import { NotFound } from './search-page.tsx';
import { agoText, numberText } from './text.ts';
import { Time } from './time.tsx';
import { findMentions, PAGE_ROWS, type Row, rowAt } from './transaction-rows.ts';
import { Author, TransactionTable } from './transaction-table.tsx';
import { isCertified, transactionIn } from './verification.ts';
import type { WatchProps } from './watch.ts';

interface TransactionProps extends WatchProps {
  readonly id: string;
  readonly channels: readonly ChannelSummary[];
}

export function TransactionPage({ watch, id: requested, channels }: TransactionProps) {
  const { channel, channelId } = watch.info;
  const load = async () => {
    const place = await transactionPlace(channel, requested);
    if (place.block === undefined || place.index === undefined) return { ...place, found: null };
    const checked = await watch.verification.checkCertified(place.block);
    const { fault, transaction } = transactionIn(checked, place.index, place.id);
    const rowOf = (index: number) => rowAt(checked, { block: place.block!, index });
    const row = fault === null ? rowOf(place.index) : null;
    const mentions = row === null ? [] : findMentions(checked, transaction!);
    const related = { count: mentions.length, rows: mentions.slice(0, PAGE_ROWS).map(rowOf) };
    return { ...place, found: { checked, fault, transaction, row, related } };
  };
  const loaded = useLoaded(`${channelId}/${requested}`, load, ({ found }) => found === null);
  const id = loaded.state === 'loaded' ? loaded.value.id : requested;
  const key = /^(.+)@[1-9]\d*$/.exec(id)?.[1] ?? '';
  return (
    <article class="page wide">
      <h1>
        Transaction <code>{id}</code>
      </h1>
      <WhenLoaded loaded={loaded}>
        {({ state, block, index, found }) => {
          if (state === 'pending') return <p>This transaction is pending.</p>;
          if (found === null) {
            return (
              <NotFound {...{ watch, channels }} query={id} text="no transaction with this id" />
            );
          }
          const { checked, fault, transaction, row, related } = found;
          const { header } = checked;
          const position = (
            <>
              transaction {numberText(index!)} of{' '}
              <a href={blockHref(channel, block!)}>block {numberText(block!)}</a>
            </>
          );
          return (
            <section>
              <p class={`proof ${fault === null ? 'good' : 'bad'}`}>
                {fault === null ? '✓ Verified by this browser' : `✗ ${fault}`}
              </p>
              {fault === null && !isCertified(checked) && (
                <p class="quiet">Its block is not yet certified by a majority of the voters.</p>
              )}
              {transaction !== null && <Payload payload={transaction.payload} />}
              <Fields
                fields={[
                  header !== null && [
                    'Time',
                    <Time atMs={header.timestampMs} />,
                    agoText(Date.now() - header.timestampMs),
                  ],
                  ['Position', position],
                  row?.transaction?.author !== undefined && ['Author', <Author row={row} />],
                  isKey(key) && ['Key', <a href={keyHref(channel, key)}>History of {key}</a>],
                ]}
              />
              <AuditorFiles watch={watch} id={id} />
              {related.count > 0 && <Mentions watch={watch} {...related} />}
            </section>
          );
        }}
      </WhenLoaded>
    </article>
  );
}

const Mentions = (
  props: WatchProps & { readonly count: number; readonly rows: readonly Row[] },
) => (
  <>
    <h2>Mentions in the same block</h2>
    <p class="quiet">
      These transactions quote this id in their payloads, or this payload quotes their ids. The
      ledger does not record whether they were in one atomic batch.
      {props.count > PAGE_ROWS && ` Showing the first ${PAGE_ROWS} of ${numberText(props.count)}.`}
    </p>
    <TransactionTable watch={props.watch} rows={props.rows} />
  </>
);

/** Offers the files with which others can verify a transaction without an account or a connection. */
const AuditorFiles = ({ watch, id }: WatchProps & { readonly id: string }) => (
  <>
    <p class="buttons">
      <SaveButton
        label="Save the proof"
        file={`${id.replaceAll(/[^\w.-]/g, '_')}.tlog-proof`}
        load={() => transactionProof(watch.info.channel, id)}
      />
      <SaveGenesis watch={watch} />
    </p>
    <p class="quiet">
      An auditor can check these two files with the{' '}
      <a href={verifierHref} download="">
        offline verifier
      </a>
      .
    </p>
  </>
);
