/** The URLs of the console's pages. */
import { parseUrlTime, TRANSACTIONS_MAX } from '@cairn/ledger';

/**
 * The gateway's base path as the browser sees it, with a trailing slash. A proxy can add a prefix,
 * but this script is always served at `console/NAME` under the base path. Tests load it from a
 * file.
 */
export const root: string = import.meta.url.startsWith('http')
  ? new URL('..', import.meta.url).pathname
  : '/';

type TimeStart =
  { readonly kind: 'time'; readonly atMs: number } | { readonly kind: 'invalid-time' };

/** The starting point of a page of a key's versions. A null version stands for the newest. */
export type KeyStart = TimeStart | { readonly kind: 'version'; readonly version: number | null };

/** The starting point of a page of transactions. */
export type ListStart =
  | { readonly kind: 'live' }
  | TimeStart
  /** `from` lists this transaction and older ones. `after` lists the next newer transactions. */
  | { readonly kind: 'from' | 'after'; readonly block: number; readonly index: number };

export type Route =
  | { readonly page: 'channels' }
  | { readonly page: 'channel'; readonly channel: string; readonly start: ListStart }
  | { readonly page: 'cluster' | 'settings' | 'proof'; readonly channel: string }
  | { readonly page: 'search'; readonly channel: string; readonly query: string }
  | {
      readonly page: 'key';
      readonly channel: string;
      readonly name: string;
      readonly start: KeyStart;
    }
  | { readonly page: 'block'; readonly channel: string; readonly number: number }
  | { readonly page: 'transaction'; readonly channel: string; readonly id: string }
  /** The home page shows the channel with the most blocks. */
  | { readonly page: 'home' }
  | { readonly page: 'nowhere' };

export const channelsHref = `${root}channels`;
export const channelHref = (channel: string): string =>
  `${channelsHref}/${encodeURIComponent(channel)}`;
/** Without an index, the position is the last transaction of the block. */
export const listHref = (
  channel: string,
  kind: 'from' | 'after',
  { block, index }: { readonly block: number; readonly index?: number },
): string => `${channelHref(channel)}?${kind}=${block}${index === undefined ? '' : `.${index}`}`;
export const keyHref = (channel: string, key: string, from?: number): string =>
  `${channelHref(channel)}/keys/${encodeURIComponent(key)}${from ? `?from=${from}` : ''}`;
export const searchHref = (channel: string, query: string): string =>
  `${channelHref(channel)}/search?q=${encodeURIComponent(query)}`;
export const verifierHref = `${root}console/cairn-verifier.html`;
export const clusterHref = (channel: string): string => `${channelHref(channel)}/cluster`;
export const settingsHref = (channel: string): string => `${channelHref(channel)}/settings`;
/** The page that verifies proof files. */
export const proofHref = (channel: string): string => `${channelHref(channel)}/proof`;
export const blockHref = (channel: string, number: number): string =>
  `${channelHref(channel)}/blocks/${number}`;
export const transactionHref = (channel: string, id: string): string =>
  `${channelHref(channel)}/transactions/${idInPath(id)}`;

/** Browsers treat `.` and `..` as directories, so these ids are quoted, which the API accepts. */
export const idInPath = (id: string): string =>
  encodeURIComponent(/^\.\.?$/.test(id) ? `"${id}"` : id);

/** `address` is a path with an optional query string. */
export function routeOf(address: string): Route {
  const [path = '', search] = address.split(/\?(.*)/);
  const query = new URLSearchParams(search);
  if (path === root) return { page: 'home' };
  if (!path.startsWith(root)) return { page: 'nowhere' };
  const parts = path.slice(root.length).replace(/\/$/, '').split('/').map(decodePathPart);
  const [first, channel, kind, name, ...rest] = parts;
  if (first !== 'channels' || rest.length > 0) return { page: 'nowhere' };
  if (channel === undefined || channel === '') return { page: 'channels' };
  if (kind === undefined) {
    const start = listStartOf(query);
    return start === null ? { page: 'nowhere' } : { page: 'channel', channel, start };
  }
  if (name === undefined) {
    if (kind === 'search') return { page: kind, channel, query: query.get('q') ?? '' };
    const isPage = kind === 'cluster' || kind === 'settings' || kind === 'proof';
    return isPage ? { page: kind, channel } : { page: 'nowhere' };
  }
  const from = query.get('from');
  if (kind === 'keys' && /^[1-9]\d{0,10}$/.test(from ?? '1')) {
    const version = from === null ? null : Number(from);
    const start: KeyStart = timeStartOf(query) ?? { kind: 'version', version };
    return { page: 'key', channel, name, start };
  }
  if (kind === 'blocks' && /^\d{1,15}$/.test(name)) {
    return { page: 'block', channel, number: Number(name) };
  }
  if (kind === 'transactions' && name !== '') {
    return { page: 'transaction', channel, id: name };
  }
  return { page: 'nowhere' };
}

/** Returns null for a malformed query, because showing other transactions would be misleading. */
function listStartOf(query: URLSearchParams): ListStart | null {
  if (query.has('until')) return timeStartOf(query);
  const kind = query.has('after') ? 'after' : 'from';
  if (!query.has(kind)) return { kind: 'live' };
  const [, block, index = TRANSACTIONS_MAX] =
    /^(\d{1,15})(?:\.(\d{1,4}))?$/.exec(query.get(kind)!) ?? [];
  return block === undefined ? null : { kind, block: Number(block), index: Number(index) };
}

function timeStartOf(query: URLSearchParams): TimeStart | null {
  if (!query.has('until')) return null;
  const atMs = parseUrlTime(query.get('until')!);
  return atMs === null ? { kind: 'invalid-time' } : { kind: 'time', atMs };
}

function decodePathPart(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}
