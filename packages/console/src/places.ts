/** The URLs of the console's pages. */

/**
 * The gateway's base path as the browser sees it, with a trailing slash. A proxy can add a prefix,
 * but this script is always served at `console/NAME` under the base path. Tests load it from a
 * file.
 */
export const root: string = import.meta.url.startsWith('http')
  ? new URL('..', import.meta.url).pathname
  : '/';

export type Place =
  | { readonly page: 'channels' }
  | { readonly page: 'channel'; readonly channel: string }
  | { readonly page: 'settings'; readonly channel: string }
  | { readonly page: 'proof'; readonly channel: string }
  | { readonly page: 'block'; readonly channel: string; readonly number: number }
  | { readonly page: 'transaction'; readonly channel: string; readonly id: string }
  /** The home page shows the channel with the most blocks. */
  | { readonly page: 'home' }
  | { readonly page: 'nowhere' };

export const channelsHref = `${root}channels`;
export const channelHref = (channel: string): string =>
  `${channelsHref}/${encodeURIComponent(channel)}`;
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

export function placeOf(path: string): Place {
  if (path === root) return { page: 'home' };
  if (!path.startsWith(root)) return { page: 'nowhere' };
  const parts = path.slice(root.length).replace(/\/$/, '').split('/').map(decoded);
  const [first, channel, kind, name, ...rest] = parts;
  if (first !== 'channels' || rest.length > 0) return { page: 'nowhere' };
  if (channel === undefined || channel === '') return { page: 'channels' };
  if (kind === undefined) return { page: 'channel', channel };
  if ((kind === 'settings' || kind === 'proof') && name === undefined)
    return { page: kind, channel };
  if (kind === 'blocks' && /^\d{1,15}$/.test(name ?? '')) {
    return { page: 'block', channel, number: Number(name) };
  }
  if (kind === 'transactions' && name !== undefined && name !== '') {
    return { page: 'transaction', channel, id: name };
  }
  return { page: 'nowhere' };
}

function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}
