/**
 * Every subject and header name of Cairn, in one place.
 *
 * Channel and orderer names are one NATS token each, and never one of the words used as a subject's
 * verb: otherwise the permission for one subject would reach another. `parse` functions never
 * throw: they return null for all other subjects.
 */

import { isName } from '@cairn/ledger';

/** Whether the text can be the first token of all subjects. */
export const isSubjectPrefix = (prefix: string): boolean => /^[A-Za-z0-9_-]{1,64}$/.test(prefix);

export const defaultSubjectPrefix = 'cairn';

/** Reserved words in the place of an orderer: several receivers, and any orderer that can answer. */
export const MEMBERS = 'members';
export const ANY_ORDERER = 'any';

export const EVERY_USER = '*';

/** Names of the headers in requests and replies. NATS matches them exactly. */
export const headerNames = {
  transactionId: 'Nats-Msg-Id',
  /** In requests: the hash of block 0. An orderer whose channel has another one refuses the request. */
  channelId: 'Cairn-Channel-Id',
  timeoutMs: 'Cairn-Timeout-Ms',
  waitMs: 'Cairn-Wait-Ms',
  /** Of a repeated request: its transactions were first sent within so many milliseconds. */
  sentWithinMs: 'Cairn-Sent-Within-Ms',
  author: 'Cairn-Author',
  signature: 'Cairn-Signature',
  accept: 'Accept',
  contentType: 'Content-Type',
  block: 'Cairn-Block',
  /** In `fetch` and `deliver` requests for bytes: the most blocks that one reply may contain. */
  blocksMax: 'Cairn-Blocks-Max',
  /** The number of consecutive blocks in a reply, if there is more than one. */
  blockCount: 'Cairn-Block-Count',
  sequence: 'Cairn-Sequence',
  status: 'Status',
  errorCode: 'Nats-Service-Error-Code',
  error: 'Nats-Service-Error',
  /** At the end of a stream, whose last message has no body: the code of the refusal. */
  refusal: 'Cairn-Refusal',
  timeMs: 'Cairn-Time-Ms',
  drained: 'Cairn-Drained',
  /** In answers of `info`: for how long the orderer has known the present leader. */
  leaderForMs: 'Cairn-Leader-For-Ms',
  /** Number of blocks in the log of the orderer that answers `info`, committed or not. */
  logHeight: 'Cairn-Log-Height',
  diskRoomBytes: 'Cairn-Disk-Room-Bytes',
  diskBytesPerDay: 'Cairn-Disk-Bytes-Per-Day',
  /** Orderers on which the requested data is damaged, and which forwarded the request. */
  damagedOn: 'Cairn-Damaged-On',
  traceparent: 'traceparent',
  tracestate: 'tracestate',
} as const;

export const contentTypes = {
  bytes: 'application/octet-stream',
  json: 'application/json',
  /** `RangesReply`. */
  ranges: 'application/vnd.cairn.ranges+json',
} as const;

type ContentType = (typeof contentTypes)[keyof typeof contentTypes];

/** Whether the header `Accept` names the type: alone or in a list, in any case (RFC 9110, 12.5.1). */
export function accepts(accept: string | undefined, type: ContentType): boolean {
  if (accept === undefined || accept === type) return accept === type;
  return accept.split(',').some((each) => each.split(';')[0]!.trim().toLowerCase() === type);
}

export interface PeerAddress {
  readonly to: string;
  readonly from: string;
}

export interface RaftAddress extends PeerAddress {
  readonly channel: string;
}

/**
 * The subjects under one prefix. Requests to a channel end in a user token if a user was named: only that user's
 * allow-list contains the subject, so the NATS server vouches for the sender. Otherwise the sender is unknown.
 *
 * `user`: the sender of the requests, or `EVERY_USER` to subscribe to requests of users.
 */
export function subjectsOf(prefix: string = defaultSubjectPrefix, user: string | null = null) {
  const toAny = user === null ? '' : `.${ANY_ORDERER}.${user}`;
  const from = user === null ? '' : `.${user}`;
  const request = (verb: string) => (channel: string) => `${prefix}.${channel}.${verb}${toAny}`;
  const requestTo = (verb: string) => (channel: string, orderer: string) =>
    `${prefix}.${channel}.${verb}.${orderer}${from}`;
  return {
    prefix,
    user,
    submit: request('submit'),
    submitTo: requestTo('submit'),
    batch: request('batch'),
    batchTo: requestTo('batch'),
    fetch: request('fetch'),
    fetchFrom: requestTo('fetch'),
    deliver: request('deliver'),
    transaction: request('transaction'),
    info: request('info'),
    infoFrom: requestTo('info'),
    events: (channel: string) => `${prefix}.${channel}.events`,
    /** One orderer's state of a channel, for viewers; `*`: that of each orderer. */
    state: (channel: string, orderer: string) => `${prefix}.${channel}.state.${orderer}`,
    /** Viewers publish here to receive a channel's state; `*`: that of any channel. */
    watch: (channel: string) => `${prefix}.${channel}.watch`,
    configure: (channel: string) => `${prefix}.${channel}.configure`,
    raft: ({ channel, to, from }: RaftAddress) => `${prefix}.${channel}.raft.${to}.${from}`,
    /** One channel's Raft frames for several members together. The frames list their receivers. */
    raftToMembers: (channel: string, from: string) =>
      `${prefix}.${channel}.raft.${MEMBERS}.${from}`,
    /** To subscribe: frames for several members of a channel together, from any sender. */
    raftForMembers: (channel: string) => `${prefix}.${channel}.raft.${MEMBERS}.*`,
    /** To subscribe: one channel's Raft frames for one orderer, from any sender. */
    raftFor: (channel: string, to: string) => `${prefix}.${channel}.raft.${to}.*`,
    heartbeat: ({ to, from }: PeerAddress) => `${prefix}.heartbeat.${to}.${from}`,
    heartbeatFor: (to: string) => `${prefix}.heartbeat.${to}.*`,
    admin: (orderer: string, verb: string) => `${prefix}.admin.${orderer}.${verb}`,
    /** `to` is `members` for the subjects of `raftToMembers`. */
    parseRaft: remembered((subject) => parseRaft(prefix, subject)),
    parseHeartbeat: remembered((subject) => parseHeartbeat(prefix, subject)),
  };
}

export type Subjects = Readonly<ReturnType<typeof subjectsOf>>;

/** The user in `<prefix>.<channel>.<verb>.<to>.<user>`, for whom NATS vouches; null without one. */
export function userIn(subject: string): string | null {
  const tokens = subject.split('.');
  return tokens.length === 5 ? tokens[4]! : null;
}

/** Enough for a thousand channels with ten members each. */
const REMEMBERED_MAX = 10_000;

/** Caches valid subjects: every frame has one, and few are different. */
function remembered<Address>(parse: (subject: string) => Address | null) {
  const known = new Map<string, Address>();
  return (subject: string): Address | null => {
    const before = known.get(subject);
    if (before !== undefined) return before;
    const address = parse(subject);
    if (address === null) return null;
    if (known.size >= REMEMBERED_MAX) known.clear();
    known.set(subject, address);
    return address;
  };
}

function parseRaft(prefix: string, subject: string): RaftAddress | null {
  const [first, channel, verb, to, from, ...rest] = subject.split('.');
  if (first !== prefix || verb !== 'raft' || rest.length > 0) return null;
  if (!isNameToken(channel) || !isNameToken(from)) return null;
  return to === MEMBERS || isNameToken(to) ? { channel, to, from } : null;
}

function parseHeartbeat(prefix: string, subject: string): PeerAddress | null {
  const [first, verb, to, from, ...rest] = subject.split('.');
  if (first !== prefix || verb !== 'heartbeat' || rest.length > 0) return null;
  if (!isNameToken(to) || !isNameToken(from)) return null;
  return { to, from };
}

function isNameToken(token: string | undefined): token is string {
  return token !== undefined && isName(token);
}
