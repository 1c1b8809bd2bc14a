/**
 * The publish and subscribe permissions of each NATS user, for the server's configuration.
 *
 * Invariants:
 * - Only orderers can publish on Raft and heartbeat subjects.
 * - The last token of those subjects, and of requests with a user token, is the connected user.
 * - A user cannot read another user's inbox.
 *
 * Only allow lists are used, because nats-server does not apply `deny` to a subscription whose
 * wildcards overlap the denied subjects.
 */

import { ANY_ORDERER, EVERY_USER, MEMBERS_TOKEN, userIn } from './subjects.ts';

export interface SubjectPermissions {
  readonly publish: readonly string[];
  readonly subscribe: readonly string[];
  /**
   * nats-server's `allow_responses`, which permits one reply to each received message. Readers of
   * `deliver` need it to acknowledge blocks.
   */
  readonly allowResponses: boolean;
}

/** Returns the inbox prefix that a user's permissions allow. Pass it to the connection. */
export function inboxPrefixOf(user: string): string {
  return `_INBOX.${user}`;
}

/** A channel's request verbs, excluding administration. */
const clientVerbs = ['submit', 'batch', 'fetch', 'deliver', 'transaction', 'info'] as const;
const namedClientVerbs = ['submit', 'batch', 'fetch', 'info'] as const;

export interface UserAccess {
  readonly maySubmit: boolean;
  /** Null grants access to all channels, including future ones. */
  readonly channels: readonly string[] | null;
  /**
   * Further channels that the user may only read, or null for all. This field only adds rights, so a
   * release that ignores it grants less access, never more.
   */
  readonly readChannels?: readonly string[] | null | undefined;
}

/** Returns null if the user may read all channels. */
export function readableChannels(access: UserAccess): readonly string[] | null {
  const { channels, readChannels = [] } = access;
  if (channels === null || readChannels === null) return null;
  return readChannels.length === 0 ? channels : [...new Set([...channels, ...readChannels])];
}

export const fullAccess: UserAccess = { maySubmit: true, channels: null };

const submitVerbs: readonly string[] = ['submit', 'batch'];

/** Explains in Cairn's terms why NATS denied a request to this subject. */
export function explainDeniedRequest(subject: string): string {
  const [, channel = '', verb = ''] = subject.split('.');
  const user = userIn(subject);
  const who = user === null ? 'This login' : `The user ${user}`;
  const detail = `(NATS denied access to the subject ${subject})`;
  if (submitVerbs.includes(verb)) return `${who} may not submit to ${channel} ${detail}.`;
  if (clientVerbs.some((each) => each === verb)) return `${who} may not read ${channel} ${detail}.`;
  return `${who} may not do this: it requires an administrator login ${detail}.`;
}

/** Returns the subjects that a user may publish requests on, with and without its user token. */
function requestSubjectsOf(prefix: string, user: string, access = fullAccess): readonly string[] {
  const isAllowed = (verb: string): boolean => access.maySubmit || !submitVerbs.includes(verb);
  const verbs = clientVerbs.filter(isAllowed);
  const named = namedClientVerbs.filter(isAllowed);
  return (access.channels ?? ['*']).flatMap((channel) => [
    ...verbs.map((verb) => `${prefix}.${channel}.${verb}`),
    ...named.map((verb) => `${prefix}.${channel}.${verb}.*`),
    ...verbs.map((verb) => `${prefix}.${channel}.${verb}.*.${user}`),
  ]);
}

/** Returns the subjects on which an orderer receives requests, by name or as any orderer. */
function requestSubjectsTo(prefix: string, orderer: string): readonly string[] {
  return [
    ...clientVerbs.map((verb) => `${prefix}.*.${verb}`),
    ...namedClientVerbs.map((verb) => `${prefix}.*.${verb}.${orderer}`),
    ...clientVerbs.map((verb) => `${prefix}.*.${verb}.${ANY_ORDERER}.${EVERY_USER}`),
    ...namedClientVerbs.map((verb) => `${prefix}.*.${verb}.${orderer}.${EVERY_USER}`),
  ];
}

/** An orderer is also a client, because its HTTP listener relays requests and it fetches blocks. */
export function ordererPermissions(prefix: string, orderer: string): SubjectPermissions {
  return {
    publish: [
      `${prefix}.*.raft.*.${orderer}`,
      `${prefix}.heartbeat.*.${orderer}`,
      `${prefix}.*.events`,
      `${prefix}.*.state.${orderer}`,
      `${prefix}.*.watch`,
      ...requestSubjectsOf(prefix, orderer),
      '_INBOX.>',
      '$SRV.>',
    ],
    subscribe: [
      `${prefix}.*.raft.${orderer}.*`,
      `${prefix}.*.raft.${MEMBERS_TOKEN}.*`,
      `${prefix}.heartbeat.${orderer}.*`,
      `${prefix}.admin.${orderer}.*`,
      `${prefix}.*.configure`,
      `${prefix}.*.events`,
      `${prefix}.*.state.*`,
      `${prefix}.*.watch`,
      ...requestSubjectsTo(prefix, orderer),
      `${inboxPrefixOf(orderer)}.>`,
      '$SRV.>',
    ],
    allowResponses: false,
  };
}

/** Discovery reveals all channel names, so it is allowed only with access to all channels. */
export function clientPermissions(
  prefix: string,
  user: string,
  access = fullAccess,
): SubjectPermissions {
  const readable = readableChannels(access);
  const discovery = readable === null ? ['$SRV.>'] : [];
  const reads = requestSubjectsOf(prefix, user, { maySubmit: false, channels: readable });
  const requests = new Set([...requestSubjectsOf(prefix, user, access), ...reads]);
  const onChannels = (verb: string): string[] =>
    (readable ?? ['*']).map((channel) => `${prefix}.${channel}.${verb}`);
  return {
    publish: [...requests, ...onChannels('watch'), ...discovery],
    subscribe: [...onChannels('events'), ...onChannels('state.*'), `${inboxPrefixOf(user)}.>`],
    allowResponses: true,
  };
}

/** An administrator may also change channels and send administrative requests to any orderer. */
export function administratorPermissions(prefix: string, user: string): SubjectPermissions {
  const client = clientPermissions(prefix, user);
  const publish = [...client.publish, `${prefix}.*.configure`, `${prefix}.admin.*.*`];
  return { ...client, publish };
}
