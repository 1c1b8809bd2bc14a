/** Lists all matches of a query, or opens the match directly if there is only one. */

import { useLayoutEffect } from 'preact/hooks';
import { navigate } from '../browser/navigation.ts';
import { useLoaded, WhenLoaded } from '../components/loading.tsx';
import type { ChannelSummary } from '../model/api.ts';
import type { WatchProps } from '../model/channel-watch.ts';
import { findElsewhere, findMatches } from '../model/search.ts';

interface SearchProps extends WatchProps {
  readonly query: string;
  readonly channels: readonly ChannelSummary[];
}

export function SearchPage(props: SearchProps) {
  const { watch, query } = props;
  const loaded = useLoaded(query, () =>
    findMatches({ ...watch.info, height: watch.height }, query),
  );
  const only = loaded.state === 'loaded' && loaded.value.length === 1 ? loaded.value[0] : undefined;
  useLayoutEffect(() => only && navigate(only.href, 'replaceState'), [only]);
  return (
    <article class="page">
      <h1>
        Results for <code>{query}</code>
      </h1>
      <WhenLoaded loaded={loaded}>
        {(matches) =>
          matches.length === 0 ? (
            <NotFound {...props} text="no block, transaction or key that matches" />
          ) : (
            <ol class="matches">
              {matches.map(({ href, title, detail }) => (
                <li key={href}>
                  <a href={href}>
                    <b>{title}</b> <small>{detail}</small>
                  </a>
                </li>
              ))}
            </ol>
          )
        }
      </WhenLoaded>
    </article>
  );
}

/** Searches the other channels, in case the user has the wrong one selected. */
export function NotFound(props: SearchProps & { readonly text: string }) {
  const { watch, query, channels, text } = props;
  const { channel } = watch.info;
  const others = channels.filter((other) => other.channel !== channel);
  const loaded = useLoaded(query, () => findElsewhere(others, query));
  return (
    <>
      <p>
        {channel} has {text}. Ids and keys must match exactly, including their case.
      </p>
      <p>
        An event with this <code>eventId</code> may still exist, because payloads are not searched.
        To find it, search for its key, such as the account, and jump to the date of the event.
      </p>
      <WhenLoaded loaded={loaded}>
        {(found) => found !== null && <a href={found.href}>Found in {found.channel}.</a>}
      </WhenLoaded>
    </>
  );
}
