/** The transaction page: its state, its position, and its payload from the verified block. */

import { blockHref, keyHref, verifierHref } from '../browser/routes.ts';
import { Fields } from '../components/fields.tsx';
import { useLoaded, WhenLoaded } from '../components/loading.tsx';
import { Payload } from '../components/payload.tsx';
import { SaveButton, SaveGenesis } from '../components/save-button.tsx';
import { Time } from '../components/time.tsx';
import { Author, TransactionTable } from '../components/transaction-table.tsx';
import {
  type ChannelSummary,
  findTransactionPosition,
  isKey,
  transactionProof,
} from '../model/api.ts';
import type { WatchProps } from '../model/channel-watch.ts';
import { findMentions, PAGE_ROWS, type Row, rowAt } from '../model/transaction-rows.ts';
import { isCertified, transactionIn } from '../model/verification.ts';
import { agoText, numberText } from '../text/format.ts';
import { NotFound } from './search-page.tsx';

interface TransactionProps extends WatchProps {
  readonly id: string;
  readonly channels: readonly ChannelSummary[];
}

export function TransactionPage({ watch, id: requested, channels }: TransactionProps) {
  const { channel, channelId } = watch.info;
  const load = async () => {
    const lookup = await findTransactionPosition(channel, requested);
    if (lookup.block === undefined || lookup.index === undefined) return { ...lookup, found: null };
    const checked = await watch.verification.checkCertified(lookup.block);
    const { fault, transaction } = transactionIn(checked, lookup.index, lookup.id);
    const rowOf = (index: number) => rowAt(checked, { block: lookup.block!, index });
    const row = fault === null ? rowOf(lookup.index) : null;
    const mentions = row === null ? [] : findMentions(checked, transaction!);
    const related = { count: mentions.length, rows: mentions.slice(0, PAGE_ROWS).map(rowOf) };
    return { ...lookup, found: { checked, fault, transaction, row, related } };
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
