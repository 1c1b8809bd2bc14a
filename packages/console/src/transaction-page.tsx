/** The transaction page: its state, its position, and its payload from the verified block. */
import type { HeaderJson } from '@cairn/ledger';
import { useState } from 'preact/hooks';
import { type ChannelSummary, transactionPlace, transactionProof } from './api.ts';
import { useLoaded, WhenLoaded } from './loading.tsx';
import { Payload } from './payload.tsx';
import { blockHref, proofHref } from './places.ts';
import { saveFile } from './save-file.ts';
import { findElsewhere } from './search.ts';
import { agoText, numberText } from './text.ts';
import { transactionIn } from './verification.ts';
import type { WatchProps } from './watch.ts';

interface TransactionProps extends WatchProps {
  readonly id: string;
  readonly channels: readonly ChannelSummary[];
}

export function TransactionPage({ watch, id, channels }: TransactionProps) {
  const { channel, channelId } = watch.info;
  const load = async () => {
    const place = await transactionPlace(channel, id);
    if (place.block === undefined || place.index === undefined) return { ...place, found: null };
    const checked = await watch.verification.checkCertified(place.block);
    const { header } = checked;
    return { ...place, found: { ...transactionIn(checked, place.index, id), header } };
  };
  const loaded = useLoaded(`${channelId}/${id}`, load, ({ found }) => found === null);
  return (
    <article class="page">
      <h1>
        Transaction <code>{id}</code>
      </h1>
      <WhenLoaded loaded={loaded}>
        {({ state, block, index, found }) => {
          if (state === 'pending') return <p>This transaction is pending.</p>;
          if (found === null) return <Elsewhere id={id} channel={channel} channels={channels} />;
          return (
            <>
              <p>
                Transaction {numberText(index!)} of{' '}
                <a href={blockHref(channel, block!)}>block {numberText(block!)}</a>
                {found.header !== null && <Ordered header={found.header} />}, stored on disk by a
                majority.{' '}
                {found.fault === null ? (
                  <span class="proof good">✓ verified by this browser</span>
                ) : (
                  <span class="proof bad">✗ {found.fault}</span>
                )}
              </p>
              <SaveProof channel={channel} id={id} />
              {found.transaction !== null && <Payload payload={found.transaction.payload} />}
            </>
          );
        }}
      </WhenLoaded>
    </article>
  );
}

function Ordered({ header: { timestamp, timestampMs } }: { readonly header: HeaderJson }) {
  const text = `${new Date(timestampMs).toLocaleString()} (${agoText(Date.now() - timestampMs)})`;
  return (
    <>
      , ordered <time dateTime={timestamp}>{text}</time>
    </>
  );
}

/** Searches the other channels, in case the user has the wrong one selected. */
function Elsewhere(props: Omit<TransactionProps, 'watch'> & { readonly channel: string }) {
  const { id, channel, channels } = props;
  const others = channels.filter((other) => other.channel !== channel);
  const loaded = useLoaded(`${channel}/${id}/elsewhere`, () => findElsewhere(others, id));
  return (
    <>
      <p>{channel} has no transaction with this id and no recent block with this hash.</p>
      <WhenLoaded loaded={loaded}>
        {(found) =>
          found !== null && (
            <p>
              <a href={found.href}>Found in {found.channel}.</a>
            </p>
          )
        }
      </WhenLoaded>
    </>
  );
}

/** Downloads a proof file that others can verify without an account or a connection. */
function SaveProof({ channel, id }: { readonly channel: string; readonly id: string }) {
  const [fault, setFault] = useState('');
  const save = async (): Promise<void> => {
    setFault('');
    try {
      saveFile(`${id.replaceAll(/[^\w.-]/g, '_')}.tlog-proof`, await transactionProof(channel, id));
    } catch (error) {
      setFault((error as Error).message);
    }
  };
  return (
    <p>
      <button type="button" onClick={save}>
        Save the proof
      </button>{' '}
      so that others can <a href={proofHref(channel)}>verify it</a> without trusting this cluster.{' '}
      <span class="bad" role="alert">
        {fault}
      </span>
    </p>
  );
}
