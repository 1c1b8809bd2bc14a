/**
 * All of Cairn's subjects and header names.
 *
 * Channel and orderer names are single NATS tokens, and must not equal a subject verb, because a
 * permission for one subject would then match another. The `parse` functions return null for
 * unrecognized subjects and never throw.
 */

import { isName } from '@cairn/ledger';

/** Whether the text can be the first token of all subjects. */
export const isSubjectPrefix = (prefix: string): boolean => /^[A-Za-z0-9_-]{1,64}$/.test(prefix);

export const defaultSubjectPrefix = 'cairn';

/** Reserved tokens in the orderer position: several recipients, or any orderer that can reply. */
export const MEMBERS_TOKEN = 'members';
export const ANY_ORDERER = 'any';

export const EVERY_USER = '*';

/** Names of the headers in requests and replies. NATS matches them exactly. */
export const headerNames = {
  transactionId: 'Nats-Msg-Id',
  /** The expected channel id. An orderer rejects the request if its channel has a different id. */
  channelId: 'Cairn-Channel-Id',
  timeoutMs: 'Cairn-Timeout-Ms',
  waitMs: 'Cairn-Wait-Ms',
  /** On a retry, an upper bound on the milliseconds since the transactions were first sent. */
  sentWithinMs: 'Cairn-Sent-Within-Ms',
  /** A hint that other batches will arrive shortly, so that they can share a block with this one. */
  linger: 'Cairn-Linger',
  /** A hint that the keys of an atomic batch should be reserved for a retry if it conflicts. */
  reserve: 'Cairn-Reserve',
  author: 'Cairn-Author',
  signature: 'Cairn-Signature',
  /** In an operator's request, and in the rejection of a request that needs an operator. */
  challenge: 'Cairn-Challenge',
  nonce: 'Cairn-Nonce',
  accept: 'Accept',
  contentType: 'Content-Type',
  block: 'Cairn-Block',
  /** In binary `fetch` and `deliver` requests, the maximum number of blocks per reply. */
  blocksMax: 'Cairn-Blocks-Max',
  /** The number of consecutive blocks in a reply, if there is more than one. */
  blockCount: 'Cairn-Block-Count',
  /** In binary `fetch` requests, selects the configuration history back to this block. */
  historyFrom: 'Cairn-History-From',
  /** The number of bytes at the end of a reply that hold the configuration history. */
  historyBytes: 'Cairn-History-Bytes',
  /** In `fetch` requests, asks for each block's inclusion path in the tree of this many blocks. */
  treeSize: 'Cairn-Tree-Size',
  /** The number of bytes at the end of a reply that hold the inclusion path. */
  pathBytes: 'Cairn-Path-Bytes',
  /** In `deliver` requests, `true` adapts the window to the rate of acknowledgments. */
  paced: 'Cairn-Paced',
  sequence: 'Cairn-Sequence',
  status: 'Status',
  errorCode: 'Nats-Service-Error-Code',
  error: 'Nats-Service-Error',
  /** The error code in the final message of a stream, which has no body. */
  refusal: 'Cairn-Refusal',
  timeMs: 'Cairn-Time-Ms',
  drained: 'Cairn-Drained',
  consent: 'Cairn-Consent',
  /** In `info` replies, how long the orderer has known the current leader. */
  leaderForMs: 'Cairn-Leader-For-Ms',
  /** In `info` replies, the number of blocks in the orderer's log, committed or not. */
  logHeight: 'Cairn-Log-Height',
  diskRoomBytes: 'Cairn-Disk-Room-Bytes',
  diskBytesPerDay: 'Cairn-Disk-Bytes-Per-Day',
  site: 'Cairn-Site',
  natsServer: 'Cairn-Nats-Server',
  peerSilence: 'Cairn-Peer-Silence',
  /** The orderers that forwarded the request because their copy of the data is damaged. */
  damagedOn: 'Cairn-Damaged-On',
  /** Marks a fetch from another orderer, which the read metrics omit. It grants nothing. */
  peer: 'Cairn-Peer',
  /** Marks a read that names an orderer only as a shortcut, and still needs the channel's answer. */
  detour: 'Cairn-Detour',
  /** Marks a checkpoint from an orderer without a leader. Other members may have a newer one. */
  leaderless: 'Cairn-Leaderless',
  /** On the `watch` subject, `true` asks for a reply from orderers that were removed. */
  formerMembers: 'Cairn-Former-Members',
  traceparent: 'traceparent',
  tracestate: 'tracestate',
} as const;

/**
 * The key of the option that makes `submit` send the linger hint. Only the Fabric adapter knows when
 * other clients submit, so the option is not part of the client library's API.
 */
export const LINGER = Symbol.for('cairn.linger');

/**
 * The key of the option that makes the `timeoutMs` of an ordered `submitMany` cover the whole call.
 * The gateway uses it, because an HTTP request has one timeout.
 */
export const ONE_DEADLINE = Symbol.for('cairn.oneDeadline');

export const contentTypes = {
  bytes: 'application/octet-stream',
  json: 'application/json',
  /** `RangesReply`. */
  ranges: 'application/vnd.cairn.ranges+json',
} as const;

type ContentType = (typeof contentTypes)[keyof typeof contentTypes];

/** Whether the `Accept` header lists the type. Case-insensitive (RFC 9110 section 12.5.1). */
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
 * Returns the subjects under one prefix. If a user is given, channel requests end in a user token.
 * Only that user is allowed to publish on such a subject, so the NATS server authenticates the
 * sender. Without a token, the sender is unknown.
 *
 * `user` is the sender of the requests, or `EVERY_USER` to subscribe to all users' requests.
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
    /** Carries one orderer's view of a channel to viewers. Pass `*` to match all orderers. */
    state: (channel: string, orderer: string) => `${prefix}.${channel}.state.${orderer}`,
    /** Viewers publish here to request a channel's state. Pass `*` to match all channels. */
    watch: (channel: string) => `${prefix}.${channel}.watch`,
    configure: (channel: string) => `${prefix}.${channel}.configure`,
    raft: ({ channel, to, from }: RaftAddress) => `${prefix}.${channel}.raft.${to}.${from}`,
    /** Carries a channel's Raft frames to several members at once. Each frame lists recipients. */
    raftToMembers: (channel: string, from: string) =>
      `${prefix}.${channel}.raft.${MEMBERS_TOKEN}.${from}`,
    /** The subscription for `raftToMembers` frames from any sender. */
    raftForMembers: (channel: string) => `${prefix}.${channel}.raft.${MEMBERS_TOKEN}.*`,
    /** The subscription for a channel's Raft frames to one orderer, from any sender. */
    raftFor: (channel: string, to: string) => `${prefix}.${channel}.raft.${to}.*`,
    heartbeat: ({ to, from }: PeerAddress) => `${prefix}.heartbeat.${to}.${from}`,
    heartbeatFor: (to: string) => `${prefix}.heartbeat.${to}.*`,
    admin: (orderer: string, verb: string) => `${prefix}.admin.${orderer}.${verb}`,
    /** `to` is `members` for the subjects of `raftToMembers`. */
    parseRaft: memoize(([first, channel, verb, to, from, ...rest]): RaftAddress | null => {
      if (first !== prefix || verb !== 'raft' || rest.length > 0) return null;
      if (!isNameToken(channel) || !isNameToken(from)) return null;
      return to === MEMBERS_TOKEN || isNameToken(to) ? { channel, to, from } : null;
    }),
    parseHeartbeat: memoize(([first, verb, to, from, ...rest]): PeerAddress | null => {
      if (first !== prefix || verb !== 'heartbeat' || rest.length > 0) return null;
      return isNameToken(to) && isNameToken(from) ? { to, from } : null;
    }),
  };
}

export type Subjects = Readonly<ReturnType<typeof subjectsOf>>;

/** Returns the authenticated user in `<prefix>.<channel>.<verb>.<to>.<user>`, or null if absent. */
export function userIn(subject: string): string | null {
  const tokens = subject.split('.');
  return tokens.length === 5 ? tokens[4]! : null;
}

/** Enough for a thousand channels with ten members each. */
const CACHED_SUBJECTS_MAX = 10_000;

/** Caches parsed subjects, because every frame has a subject and few of them are distinct. */
function memoize<Address>(parse: (tokens: readonly string[]) => Address | null) {
  const known = new Map<string, Address>();
  return (subject: string): Address | null => {
    const before = known.get(subject);
    if (before !== undefined) return before;
    const address = parse(subject.split('.'));
    if (address === null) return null;
    if (known.size >= CACHED_SUBJECTS_MAX) known.clear();
    known.set(subject, address);
    return address;
  };
}

function isNameToken(token: string | undefined): token is string {
  return token !== undefined && isName(token);
}
