/** A strip of the latest blocks, ending with the block that is being filled. */
import type { HeaderJson } from '@cairn/ledger';
import { useLayoutEffect } from 'preact/hooks';
import { blockHref } from '../browser/routes.ts';
import type { WatchProps } from '../model/channel-watch.ts';
import { agoText, bytesText, countText, numberText, shortHash } from '../text/format.ts';
import { SaveButton } from './save-button.tsx';

export function Chain({ watch }: WatchProps) {
  const { rate, ageMs, certified } = watch;
  useLayoutEffect(() => watch.showBlocks(), [watch]);
  return (
    <section class="chain">
      <h2>
        Blocks
        <span class="quiet">
          {' '}
          {numberText(watch.height)} so far
          {certified.height !== null &&
            `, ${numberText(Math.min(certified.height, watch.height))} certified by a majority`}
          {rate >= 1 && `, ${rate.toFixed(0)} per second`}
          {rate < 1 && ageMs !== null && `, latest ${agoText(ageMs)}`}
        </span>
      </h2>
      <ol class={watch.isLowRate ? 'ribbon calm' : 'ribbon'}>
        {watch.blocks.map((block) => (
          <BlockCard key={block.number} watch={watch} block={block} />
        ))}
        <NextBlock watch={watch} />
      </ol>
    </section>
  );
}

export function CertifiedFault({ watch }: WatchProps) {
  const { fault, evidence } = watch.certified;
  if (fault === null) return null;
  const file = `${watch.info.channel}.evidence`;
  const load = async () => new Blob([evidence ?? '']);
  return (
    <p class="alert" role="alert">
      {fault}{' '}
      {evidence !== null && <SaveButton label="Save the evidence" file={file} load={load} />}
    </p>
  );
}

function BlockCard({ watch, block }: WatchProps & { readonly block: HeaderJson }) {
  const proof = watch.proofs.get(block.number);
  const state = !proof ? 'waiting' : proof.fault === null ? 'verified' : 'broken';
  const { text, tone } = proofStates[state];
  return (
    <li class={`block ${state}`}>
      <a href={blockHref(watch.info.channel, block.number)}>
        <strong>{numberText(block.number)}</strong>
        <span>
          {block.kind === 'config' ? 'settings' : countText(block.transactionCount, 'transaction')}
        </span>
        <span>{bytesText(block.bodyBytes)}</span>
        <code>{shortHash(block.hash)}</code>
        <span class={`proof ${tone}`} title={proof?.fault ?? undefined}>
          {text}
        </span>
      </a>
    </li>
  );
}

const proofStates = {
  waiting: { text: 'checking …', tone: 'quiet' },
  verified: { text: '✓ verified', tone: 'good' },
  broken: { text: '✗ verification failed', tone: 'bad' },
};

/** Shows the pending block and its progress toward the three limits that trigger a cut. */
function NextBlock({ watch }: WatchProps) {
  const { height, fill, leader, outage } = watch;
  const hasLeader = leader !== null || outage !== null;
  const isEmpty = fill === null || fill.transactions === 0;
  const bars = fill && [
    { name: 'count', value: fill.transactions, max: fill.transactionsMax },
    { name: 'bytes', value: fill.bytes, max: fill.bytesMax },
    { name: 'time', value: fill.waitedMs, max: fill.timeoutMs },
  ];
  return (
    <li class="block next">
      <strong>{numberText(height)}</strong>
      <span>{isEmpty ? 'next block' : countText(fill.transactions, 'transaction')}</span>
      <span class="quiet">{hasLeader ? (isEmpty ? 'waiting' : 'filling') : 'needs a leader'}</span>
      {bars?.map(({ name, ...share }) => (
        <span key={name} class="fill">
          <span>{name}</span>
          <progress aria-label={`next block: ${name}`} {...share} />
        </span>
      ))}
    </li>
  );
}
