/** The console's requests to the gateway. */
import { KEY_PATTERN } from '@cairn/client';
import type { ClusterStatus } from '@cairn/client/administration';
import { type BlockJson, isReservedId } from '@cairn/ledger';
import type { InfoReply, TransactionReply } from '@cairn/transport';
import { root } from '../browser/routes.ts';
import { readStored, removeStored, writeStored } from '../browser/tab-storage.ts';
import { byName } from '../text/format.ts';

/** An error from the gateway. The code is `SLOW` or `UNREACHABLE` if it did not respond. */
export class ApiError extends Error {
  override readonly name = 'ApiError';
  readonly code: string;

  constructor(code: string, message: string) {
    super(message);
    this.code = code;
  }
}

export const unreachable = (): ApiError =>
  new ApiError('UNREACHABLE', 'The gateway is not responding.');

/**
 * The gateway is reported as slow until it has been silent for this long, and as unreachable after
 * that.
 */
const UNREACHABLE_AFTER_MS = 30_000;
/** When the oldest request since the gateway's latest response was sent. */
let waitingSinceMs: number | null = null;

/** A timeout does not distinguish a busy gateway from a dead connection. */
export const timedOut = (): ApiError =>
  waitingSinceMs !== null && performance.now() - waitingSinceMs > UNREACHABLE_AFTER_MS
    ? unreachable()
    : new ApiError('SLOW', 'Waiting for the gateway …');

export type ChannelInfo = InfoReply;

export type ChannelSummary = Pick<
  ChannelInfo,
  'channel' | 'channelId' | 'height' | 'leader' | 'term'
>;

/** A channel's status, combined from the reports of all its orderers. */
export type ChannelStatus = ChannelSummary & ClusterStatus['channels'][number];

/** A local cluster whose processes the console can stop and start. */
export interface LocalCluster {
  readonly orderers: readonly { readonly name: string; readonly state: ProcessState }[];
  readonly load: { readonly channel: string; readonly perSecond: number } | null;
}

export type ProcessState = 'running' | 'paused' | 'stopped';
export type ProcessAction = 'start' | 'stop' | 'kill' | 'pause' | 'resume';

const TOKEN_STORAGE_KEY = 'cairn-token';

/** Stores a token from `cairn user add --http` or from an identity provider. */
export const setToken = (token: string): void => writeStored(TOKEN_STORAGE_KEY, token);

export const forgetToken = (): void => removeStored(TOKEN_STORAGE_KEY);

export const hasToken = (): boolean => readStored(TOKEN_STORAGE_KEY) !== null;

/**
 * Longer than the gateway's own read timeout. A connection can die silently, for example when a
 * laptop switches networks. Browsers allow only a few connections per host, so a request that hangs
 * forever would block others.
 */
const READ_TIMEOUT_MS = 7_000;
const ACTION_TIMEOUT_MS = 60_000;

/** Doubles after each timeout. Otherwise, reads from a slow gateway could be restarted forever. */
let readTimeoutMs = READ_TIMEOUT_MS;

/** Sends a request and returns the response, whatever its status. */
export async function request(path: string, init: RequestInit = {}): Promise<Response> {
  const token = readStored(TOKEN_STORAGE_KEY);
  const headers = new Headers(init.headers);
  if (token !== null) headers.set('Authorization', `Bearer ${token}`);
  const late = new AbortController();
  const timeoutMs = init.method === 'POST' ? ACTION_TIMEOUT_MS : readTimeoutMs;
  const timer = setTimeout(() => {
    readTimeoutMs = Math.min(2 * timeoutMs, ACTION_TIMEOUT_MS);
    late.abort();
  }, timeoutMs);
  const signal = AbortSignal.any([late.signal, ...(init.signal ? [init.signal] : [])]);
  const startedMs = performance.now();
  waitingSinceMs ??= startedMs;
  try {
    const response = await fetch(path, { ...init, headers, signal });
    waitingSinceMs = null;
    if (performance.now() - startedMs < READ_TIMEOUT_MS) readTimeoutMs = READ_TIMEOUT_MS;
    return response;
  } catch {
    // The request was canceled because the page was hidden, so it no longer counts as waiting for
    // the gateway.
    if (init.signal?.reason?.name === 'AbortError') waitingSinceMs = null;
    throw signal.aborted ? timedOut() : unreachable();
  } finally {
    clearTimeout(timer);
  }
}

export async function fetchOk(path: string, init: RequestInit = {}): Promise<Response> {
  const response = await request(path, init);
  if (response.ok) return response;
  const { error } = await response.json().catch(() => ({ error: undefined }));
  // A proxy in front of the gateway may reject the request with a page of its own.
  const isDenied = response.status === 401 || response.status === 403;
  throw new ApiError(
    error?.code ?? (isDenied ? 'NOT_ALLOWED' : 'UNREACHABLE'),
    error?.message ?? `The gateway returned status ${response.status}.`,
  );
}

const json = async <T>(path: string, init?: RequestInit): Promise<T> =>
  (await fetchOk(path, init)).json();

type Whoami = { readonly user: string | null; readonly subject: string | null };

export const whoami = (): Promise<Whoami> => json(`${root}v1/whoami`);

export const channelPath = (channel: string): string =>
  `${root}v1/channels/${encodeURIComponent(channel)}`;

export const listChannels = async (): Promise<readonly ChannelSummary[]> =>
  (await json<{ channels: ChannelSummary[] }>(`${root}v1/channels`)).channels.sort((one, other) =>
    byName(one.channel, other.channel),
  );

/**
 * Returns the status of every channel. Fails with `NOT_ALLOWED` for a user with restricted access.
 */
export const channelStatuses = async (): Promise<readonly ChannelStatus[]> =>
  (await json<{ channels: ChannelStatus[] }>(`${root}v1/cluster`)).channels;

export const channelInfo = (channel: string): Promise<ChannelInfo> => json(channelPath(channel));

type Ledger = Pick<ChannelInfo, 'channel' | 'channelId'>;

export const channelStatus = ({ channel, channelId }: Ledger): Promise<ChannelStatus> =>
  json(`${channelPath(channel)}/status?channelId=${channelId}`);

/** Fetches the canonical bytes of a block. */
export async function blockBytes(ledger: Ledger, block: number): Promise<Uint8Array> {
  const path = `${channelPath(ledger.channel)}/blocks/${block}?channelId=${ledger.channelId}`;
  const response = await fetchOk(path, { headers: { Accept: 'application/octet-stream' } });
  return new Uint8Array(await response.arrayBuffer());
}

/** Fetches consecutive blocks. The gateway omits the last blocks of a range that is too large. */
export async function blockRange({ channel, channelId }: Ledger, from: number, to: number) {
  const path = `${channelPath(channel)}/blocks?from=${from}&to=${to}&channelId=${channelId}`;
  return (await json<{ blocks: readonly BlockJson[] }>(path)).blocks;
}

/**
 * Looks up the position of a transaction. The gateway accepts an id in double quotes, so the result
 * may contain the requested id without its quotes. Any other id in the reply is ignored, because
 * the gateway could otherwise substitute a different transaction.
 */
export async function findTransactionPosition(
  channel: string,
  id: string,
): Promise<TransactionReply> {
  const path = `${channelPath(channel)}/transactions?id=${encodeURIComponent(id)}`;
  const reply = await json<TransactionReply>(path);
  return JSON.stringify(reply.id) === id ? reply : { ...reply, id };
}

const LATEST_TIME_MS = Date.parse('9999-12-31T23:59:59Z');

/** Returns the number of the first block at or after a time, or null if there is none yet. */
export async function firstBlockSince(ledger: Ledger, atMs: number): Promise<number | null> {
  // Send a clamped ISO date: the gateway rejects a small number, which looks like a time in
  // seconds, and a year with five digits.
  const since = new Date(Math.min(Math.max(0, atMs), LATEST_TIME_MS)).toISOString();
  const query = `since=${since}&limit=1&channelId=${ledger.channelId}`;
  const path = `${channelPath(ledger.channel)}/blocks?${query}`;
  return (await json<{ blocks: { number: number }[] }>(path)).blocks[0]?.number ?? null;
}

export interface KeyPage {
  readonly entries: readonly { version: number; block: number; index: number }[];
  /** Null if there are no later versions. */
  readonly next: number | null;
}

export function keyPage({ channel, channelId }: Ledger, key: string, query: string) {
  const path = `${channelPath(channel)}/keys/${encodeURIComponent(key)}`;
  return json<KeyPage>(`${path}?${query}&channelId=${channelId}`);
}

export const isKey = (text: string): boolean => KEY_PATTERN.test(text) && !isReservedId(text);

/** Returns 0 if the key has no versions, or if the text cannot be a key. */
export const newestVersion = async (ledger: Ledger, key: string): Promise<number> =>
  isKey(key) ? ((await keyPage(ledger, key, 'newest=true')).entries[0]?.version ?? 0) : 0;

/** Fetches the proof file for a transaction. */
export const transactionProof = async (channel: string, id: string): Promise<Blob> =>
  (await fetchOk(`${channelPath(channel)}/proof?id=${encodeURIComponent(id)}`)).blob();

const CONTROLS_STORAGE_KEY = 'cairn-controls';

/**
 * The fragment of the URL that `cairn up` prints contains the key for the process controls. This
 * function stores the key and removes it from the address bar.
 */
export function storeControlsKey(): void {
  const key = location.hash.slice(1);
  if (key === '') return;
  writeStored(CONTROLS_STORAGE_KEY, key);
  history.replaceState(null, '', location.pathname + location.search);
}

const requestLocal = (path: string, method = 'POST'): Promise<LocalCluster> =>
  json(`${root}v1/local${path}`, {
    method,
    headers: { 'Cairn-Controls': readStored(CONTROLS_STORAGE_KEY) ?? '' },
  });

/** Returns null if this page is not allowed to control a local cluster. */
export async function localCluster(): Promise<LocalCluster | null> {
  if (readStored(CONTROLS_STORAGE_KEY) === null) return null;
  try {
    return await requestLocal('', 'GET');
  } catch (error) {
    // The key is invalid or belongs to another cluster.
    const transient = ['SLOW', 'UNREACHABLE', 'AUTH_UNAVAILABLE', 'ISSUER_UNAVAILABLE'];
    const isRejected = error instanceof ApiError && !transient.includes(error.code);
    if (isRejected) removeStored(CONTROLS_STORAGE_KEY);
    return null;
  }
}

let lastAction: Promise<unknown> = Promise.resolve();

/**
 * Runs actions sequentially. A graceful stop takes seconds, so concurrent actions could use up all
 * of the browser's connections.
 */
export function actOnOrderer(orderer: string, action: ProcessAction): Promise<LocalCluster> {
  const acted = lastAction.then(() => requestLocal(`/orderers/${orderer}/${action}`));
  lastAction = acted.catch(() => {});
  return acted;
}

/** Sets the generated load in transactions per second. 0 stops it. */
export const sendLoad = (channel: string, perSecond: number): Promise<LocalCluster> =>
  requestLocal(`/load?channel=${encodeURIComponent(channel)}&perSecond=${perSecond}`);
