/** Shows a channel's current settings and its recent leaders. */
import { configOf, orThrow, settingsOf } from '@cairn/ledger';
import { blockHref } from '../browser/routes.ts';
import { useLoaded, WhenLoaded } from '../components/loading.tsx';
import { Time } from '../components/time.tsx';
import type { WatchProps } from '../model/channel-watch.ts';
import { headerAt } from '../model/event-stream.ts';
import { firstBlocksOfTerms, LEADERS_MAX } from '../model/leaders.ts';
import { requireVerified } from '../model/verification.ts';
import { numberText, yamlText } from '../text/format.ts';

export function SettingsPage({ watch }: WatchProps) {
  const { info } = watch;
  const loaded = useLoaded(`${info.channelId}/${info.configNumber}`, async () => {
    const block = requireVerified(await watch.verification.check(info.configNumber));
    return { number: block.header.number, settings: settingsOf(orThrow(configOf(block))) };
  });
  return (
    <article class="page">
      <h1>Settings of {info.channel}</h1>
      <p>
        Channel id <code>{info.channelId}</code>
      </p>
      <WhenLoaded loaded={loaded}>
        {({ number, settings }) => (
          <>
            <p>
              In effect since{' '}
              <a href={blockHref(info.channel, number)}>block {numberText(number)}</a>. To change
              them, run <code>cairn channel config edit -c {info.channel}</code>.
            </p>
            {/* biome-ignore lint/a11y/noNoninteractiveTabindex: long settings are scrolled with the keyboard */}
            <pre tabIndex={0}>{yamlText(settings)}</pre>
          </>
        )}
      </WhenLoaded>
      <Leaders watch={watch} />
    </article>
  );
}

function Leaders({ watch }: WatchProps) {
  const { leader, term } = watch;
  const { channel } = watch.info;
  const firsts = useLoaded(`${channel}/${term}`, () =>
    firstBlocksOfTerms(watch.height, (number) => headerAt(channel, number)),
  );
  return (
    <>
      <h2>Leaders</h2>
      <WhenLoaded loaded={firsts}>
        {(blocks) => (
          <ol>
            {leader !== null && (blocks[0]?.term ?? 0) < term && (
              <li>
                <b>{leader}</b> leads in term {numberText(term)} and has not ordered a block yet
              </li>
            )}
            {blocks.map((first) => (
              <li key={first.term}>
                <Time atMs={first.timestampMs} /> <b>{first.proposer ?? 'a former member'}</b> in
                term {numberText(first.term)}, from{' '}
                <a href={blockHref(channel, first.number)}>block {numberText(first.number)}</a>{' '}
                onward
              </li>
            ))}
          </ol>
        )}
      </WhenLoaded>
      <p class="quiet">
        The last {LEADERS_MAX} terms in which blocks were ordered, as reported by the gateway.
      </p>
    </>
  );
}
