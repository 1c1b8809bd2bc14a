/** The console's entry point: routing, the top bar and the current page. */
import { type ComponentChildren, render } from 'preact';
import { useEffect, useErrorBoundary, useMemo, useRef, useState } from 'preact/hooks';
import { useListener } from './browser/listener.ts';
import { navigate, resetApp, useAddress } from './browser/navigation.ts';
import { supportPageTranslation } from './browser/page-translation.ts';
import {
  channelHref,
  channelsHref,
  clusterHref,
  proofHref,
  type Route,
  root,
  routeOf,
  searchHref,
  settingsHref,
} from './browser/routes.ts';
import { findIgnoredFilter } from './compat/ignored-filter.ts';
import { CertifiedFault } from './components/chain.tsx';
import { HealthLine } from './components/health.tsx';
import { type Loaded, useLoaded, WhenLoaded } from './components/loading.tsx';
import {
  type ChannelInfo,
  type ChannelSummary,
  channelInfo,
  hasToken,
  storeControlsKey,
} from './model/api.ts';
import { loadAvailableChannels } from './model/available-channels.ts';
import { ChannelWatch, type WatchProps } from './model/channel-watch.ts';
import { BlockPage } from './pages/block-page.tsx';
import { ChannelsPage } from './pages/channels-page.tsx';
import { ClusterPage } from './pages/cluster.tsx';
import { KeyPage } from './pages/key-page.tsx';
import { Account, Login } from './pages/login.tsx';
import { ProofPage } from './pages/proof-page.tsx';
import { SearchPage } from './pages/search-page.tsx';
import { SettingsPage } from './pages/settings-page.tsx';
import { TransactionPage } from './pages/transaction-page.tsx';
import { TransactionsPage } from './pages/transactions-page.tsx';
import { useDroppedFiles } from './proofs/proof-inputs.ts';

const RETRY_DELAY_MS = 1_000;

function Root() {
  const { path, starts } = useAddress();
  const [fault, forget] = useErrorBoundary((error) => {
    // Rendering can fail if a browser extension has modified the DOM, so rebuild the page.
    reportError(error);
    setTimeout(() => {
      forget();
      resetApp();
    }, RETRY_DELAY_MS);
  });
  if (fault !== undefined) return null;
  const filter = findIgnoredFilter(path);
  if (filter !== undefined) return <UnsupportedFilter name={filter} />;
  return <Console key={starts} route={routeOf(path)} />;
}

const UnsupportedFilter = ({ name }: { readonly name: string }) => (
  <Layout>
    <article class="page">
      <h1>This filter is not supported</h1>
      <p>
        This page cannot apply <code>{name}</code> from the link that you opened.{' '}
        <a href={location.pathname}>Show the page without filters</a>.
      </p>
    </article>
  </Layout>
);

function Console({ route }: { readonly route: Route }) {
  const channels = useLoaded('channels', loadAvailableChannels);
  if (channels.state === 'failed' && channels.code === 'NOT_AUTHENTICATED') {
    return <Login message={channels.message} />;
  }
  // Render the transactions page without waiting for the list of channels, which needs replies from
  // all orderers.
  const isEarly = channels.state === 'loading' && route.page === 'channel';
  if (channels.state !== 'loaded' && !isEarly) return <Layout>{waitingFor(channels)}</Layout>;
  const found = channels.state === 'loaded' ? channels.value : [];
  if (route.page === 'channels') return <AllChannels channels={found} />;
  const name = 'channel' in route ? route.channel : longestChannelOf(found);
  return <WithChannel key={name} name={name} channels={found} route={route} />;
}

/** The page layout. The header shows the console's name, `bar`, the signed-in user and `tabs`. */
const Layout = (props: {
  readonly bar?: ComponentChildren;
  readonly tabs?: ComponentChildren;
  readonly children: ComponentChildren;
}) => (
  <>
    <header>
      <a class="brand" href={root}>
        <svg viewBox="0 0 24 24" width="24" height="24" aria-hidden="true">
          <path d="M4 21 q8 -5 16 0 z M6 15.5 q6 -5 12 0 q-6 3 -12 0 z M8.5 10 q3.500 -4 7 0 q-3.500 2.500 -7 0 z M10.500 5 q1.500 -3 3 0 q-1.500 1.500 -3 0 z" />
        </svg>
        Cairn
      </a>
      {props.bar}
      {hasToken() && <Account />}
      {props.tabs}
    </header>
    <main>{props.children}</main>
  </>
);

const waitingFor = (loaded: Loaded<unknown>) => (
  <div class="page">
    <h1 class="unseen">Cairn</h1>
    <WhenLoaded loaded={loaded}>{() => null}</WhenLoaded>
  </div>
);

function useTitle(title: string): void {
  useEffect(() => {
    document.title = `${title} · Cairn`;
  }, [title]);
}

function AllChannels({ channels }: ChannelList) {
  useTitle('Channels');
  return (
    <Layout bar={<ChannelSelector name={null} channels={channels} />}>
      <ChannelsPage first={channels} />
    </Layout>
  );
}

/**
 * Returns the channel with the most blocks, which is the default if the URL specifies no channel.
 */
function longestChannelOf(channels: readonly ChannelSummary[]): string {
  return channels.toSorted((one, other) => other.height - one.height)[0]!.channel;
}

type ChannelList = { readonly channels: readonly ChannelSummary[] };
type ChannelProps = ChannelList & { readonly route: Route };

function WithChannel({ name, ...props }: ChannelProps & { readonly name: string }) {
  const info = useLoaded(name, () => channelInfo(name));
  if (info.state === 'loaded') return <ChannelPages {...props} info={info.value} />;
  const choice = <ChannelSelector name={name} channels={props.channels} />;
  return <Layout bar={choice}>{waitingFor(info)}</Layout>;
}

/** `name` is null if no channel is selected. */
function ChannelSelector({ name, channels }: ChannelList & { readonly name: string | null }) {
  const names = channels.map(({ channel }) => channel);
  return (
    <span class="choice">
      <select
        aria-label="Channel"
        value={name ?? ''}
        onChange={({ currentTarget }) => navigate(channelHref(currentTarget.value))}
      >
        {name === null && <option value="">Choose a channel</option>}
        {(name === null || names.includes(name) ? names : [name, ...names]).map((each) => (
          <option key={each} value={each} translate={false}>
            {each}
          </option>
        ))}
      </select>
      {name !== null && <a href={channelsHref}>all</a>}
    </span>
  );
}

function ChannelPages({ info, channels, route }: ChannelProps & { readonly info: ChannelInfo }) {
  const [, redraw] = useState(0);
  const watch = useMemo(() => new ChannelWatch(info, () => redraw((count) => count + 1)), [info]);
  useEffect(() => watch.start(), [watch]);
  useDroppedFiles(() => navigate(proofHref(info.channel)));
  useTitle(titleOf(route, info.channel));
  const bar = (
    <>
      <ChannelSelector name={info.channel} channels={channels} />
      <Search channel={info.channel} />
      <HealthLine watch={watch} />
    </>
  );
  return (
    <Layout bar={bar} tabs={<Tabs channel={info.channel} route={route} />}>
      <CertifiedFault watch={watch} />
      <Page route={route} watch={watch} channels={channels} />
    </Layout>
  );
}

const tabs = [
  ['Transactions', channelHref, ['home', 'channel', 'block', 'transaction', 'key']],
  ['Cluster', clusterHref, ['cluster']],
  ['Settings', settingsHref, ['settings']],
  ['Verify a proof', proofHref, ['proof']],
] as const;

const Tabs = ({ channel, route }: { readonly channel: string; readonly route: Route }) => (
  <nav class="tabs" aria-label="Views">
    {tabs.map(([name, hrefOf, pages]) => (
      <a key={name} href={hrefOf(channel)} aria-current={pages.some((page) => page === route.page)}>
        {name}
      </a>
    ))}
  </nav>
);

function titleOf(route: Route, channel: string): string {
  if (route.page === 'block') return `Block ${route.number} of ${channel}`;
  if (route.page === 'key') return `History of ${route.name}`;
  return route.page === 'transaction' ? `Transaction ${route.id}` : channel;
}

function Page({ route, watch, channels }: ChannelProps & WatchProps) {
  switch (route.page) {
    case 'home':
      return <TransactionsPage watch={watch} start={{ kind: 'live' }} />;
    case 'channel':
      return <TransactionsPage watch={watch} start={route.start} />;
    case 'key':
      return <KeyPage watch={watch} name={route.name} start={route.start} />;
    case 'search':
      return <SearchPage watch={watch} query={route.query} channels={channels} />;
    case 'cluster':
      return <ClusterPage watch={watch} />;
    case 'settings':
      return <SettingsPage watch={watch} />;
    case 'proof':
      return <ProofPage watch={watch} channels={channels} />;
    case 'block':
      return <BlockPage watch={watch} number={route.number} />;
    case 'transaction':
      return <TransactionPage watch={watch} id={route.id} channels={channels} />;
    default:
      return (
        <h1 class="page">
          Page not found. <a href={root}>Back to the home page</a>
        </h1>
      );
  }
}

function Search({ channel }: { readonly channel: string }) {
  const input = useRef<HTMLInputElement>(null);
  useListener('keydown', (event) => {
    const isTyping = event.target instanceof Element && event.target.closest('input, select');
    if (event.key !== '/' || isTyping) return;
    event.preventDefault();
    input.current?.focus();
  });
  const search = (event: Event): void => {
    event.preventDefault();
    const text = input.current!.value.trim();
    if (text === '') return;
    input.current!.value = '';
    navigate(searchHref(channel, text));
  };
  return (
    <search>
      <form class="search" onSubmit={search}>
        <input
          ref={input}
          type="search"
          aria-label="Search"
          placeholder="Search by id, key or block"
          maxLength={64}
          autocomplete="off"
          spellcheck={false}
        />
        <kbd class="quiet">/</kbd>
      </form>
    </search>
  );
}

supportPageTranslation();
storeControlsKey();
render(<Root />, document.getElementById('console')!);
