/**
 * Finds the running orderers and their channels through NATS service discovery (ADR-32).
 *
 * Every channel of every orderer replies, so all callers on a bus share one discovery at a time.
 * The number of replies is unknown. A discovery therefore ends after a quiet period, which grows
 * with the time that the first reply took.
 */
import { isName } from '@cairn/ledger';
import { getOrCreate } from '@cairn/platform';
import type { Cancellable, Clock } from '@cairn/platform/clock';
import {
  type Bus,
  type HeaderRecord,
  headerNames,
  jsonIn,
  type RequestOutcome,
  rejectionIn,
  serviceName,
} from '@cairn/transport';
import { SharedQuery } from '../shared-query.ts';

export interface DiscoveryPorts {
  readonly bus: Bus;
  readonly clock: Clock;
}

/** The channel and orderer in a service's metadata. The orderer's own service has no channel. */
export interface DiscoveredService {
  readonly channel?: string;
  readonly orderer: string;
}

interface Discovery {
  readonly services: readonly DiscoveredService[];
  /** False if replies may have been lost or cut off. */
  readonly isComplete: boolean;
}

const QUIET_MS_MIN = 100;
const FIRST_REPLY_TIMEOUT_MS = 2_000;
/** The quiet period while an expected orderer is missing, which may be farther away than the rest. */
const EXPECTED_QUIET_MS = 750;
/** No orderer has this name, so expecting it waits for distant orderers whose names are unknown. */
export const ANY_DISTANT_ORDERER = '*';
const DISCOVERY_MS_MAX = 15_000;
/** Spaces out the discoveries of one bus, so that their load does not grow with the channels. */
const REPLIES_PER_MS_MAX = 4;
/** NATS reports a denial only to a request, so a request follows after this much silence. */
const DENIAL_CHECK_AFTER_MS = 500;
const DENIAL_WAIT_MS = 2_000;
/** Every orderer replies on this subject, regardless of its channels. */
export const PING_SUBJECT = `$SRV.PING.${serviceName}`;
const EMPTY_PAYLOAD = new Uint8Array(0);

/** Makes an orderer serve `info` from its own state, without a quorum check. */
export const STALE_READ_HEADERS: HeaderRecord = { [headerNames.waitMs]: '0' };

/** Calls back once the messages that are now queued on the link have passed it. */
export const afterQueuedMessages = (bus: Bus, done: () => void): void =>
  bus.ping === undefined ? done() : bus.ping(done);

/** Sends an empty request immediately. */
export function probe(
  bus: Bus,
  subject: string,
  timeoutMs: number,
  done: (outcome: RequestOutcome) => void,
  headers: HeaderRecord = {},
): Cancellable {
  const request = bus.request(subject, EMPTY_PAYLOAD, { timeoutMs, headers }, done);
  bus.flush();
  return request;
}

/** Returns every service that replies. Waits longer for the orderers in `expected`. */
export function discover(
  ports: DiscoveryPorts,
  expected: readonly string[] = [],
): Promise<readonly DiscoveredService[]> {
  return new Promise((resolve) => {
    joinDiscovery(ports, expected, ({ services }) => resolve(services));
  });
}

/** Not a field of `Connection`, because the administration functions take only a bus. */
const discoveries = new WeakMap<Bus, ReturnType<typeof createSharedDiscovery>>();

/** Reports the result of a discovery that starts after this call. */
export function joinDiscovery(
  ports: DiscoveryPorts,
  expected: readonly string[],
  done: (discovery: Discovery) => void,
): Cancellable {
  const shared = getOrCreate(discoveries, ports.bus, () => createSharedDiscovery(ports));
  shared.expected.push(...expected);
  return shared.query.request(done);
}

function createSharedDiscovery(ports: DiscoveryPorts) {
  const { clock } = ports;
  const expected: string[] = [];
  let nextAtMs = 0;
  const query = new SharedQuery<Discovery>((done) => {
    const missing = new Set(expected.splice(0));
    const start = () =>
      collectReplies(ports, missing, (discovery) => {
        nextAtMs = clock.monotonicMs() + Math.floor(discovery.services.length / REPLIES_PER_MS_MAX);
        done(discovery);
      });
    const delayMs = nextAtMs - clock.monotonicMs();
    if (delayMs > 0) clock.after(delayMs, start);
    else start();
  });
  return { expected, query };
}

function collectReplies(
  { bus, clock }: DiscoveryPorts,
  missing: Set<string>,
  done: (discovery: Discovery) => void,
): void {
  const services: DiscoveredService[] = [];
  const startMs = clock.monotonicMs();
  let quietMs: number | undefined;
  let quiet: Cancellable | null = null;
  const finish = (isComplete: boolean): void => {
    for (const timer of [quiet, longest, denial]) timer?.cancel();
    quiet = null;
    subscription.close();
    done({ services, isComplete });
  };
  const finishUnlessHeard = (withinMs: number): void => {
    quiet?.cancel();
    const timer = clock.after(withinMs, () =>
      afterQueuedMessages(bus, () => {
        if (quiet === timer) finish(bus.connected);
      }),
    );
    quiet = timer;
  };
  const longest = clock.after(DISCOVERY_MS_MAX, () => finish(false));
  let denial = clock.after(DENIAL_CHECK_AFTER_MS, () => {
    denial = probe(bus, PING_SUBJECT, DENIAL_WAIT_MS, (outcome) => {
      if (isDenied(outcome) || outcome.kind === 'disconnected') finish(false);
    });
  });
  const inbox = bus.createInbox();
  const subscription = bus.subscribe(inbox, (message) => {
    denial.cancel();
    quietMs ??= Math.max(QUIET_MS_MIN, clock.monotonicMs() - startMs);
    const service = parseServiceMetadata(jsonIn(message));
    if (message.header(headerNames.status) === '503') return finish(true);
    if (service === null) return;
    services.push(service);
    missing.delete(service.orderer);
    finishUnlessHeard(Math.max(quietMs, missing.size > 0 ? EXPECTED_QUIET_MS : 0));
  });
  finishUnlessHeard(FIRST_REPLY_TIMEOUT_MS);
  bus.publish(PING_SUBJECT, EMPTY_PAYLOAD, { reply: inbox });
  bus.flush();
}

export const isDenied = (outcome: RequestOutcome): boolean =>
  outcome.kind === 'reply' && rejectionIn(outcome.message)?.error.code === 'NOT_ALLOWED';

/** Returns true if NATS denies discovery to this login. `discover` then finds nothing. */
export const isDiscoveryDenied = ({ bus }: DiscoveryPorts): Promise<boolean> =>
  new Promise<RequestOutcome>((done) => probe(bus, PING_SUBJECT, DENIAL_WAIT_MS, done)).then(
    isDenied,
  );

const isValidName = (name: unknown): name is string => typeof name === 'string' && isName(name);

function parseServiceMetadata(value: unknown): DiscoveredService | null {
  const { metadata }: Record<string, unknown> = Object(value);
  const { channel, orderer }: Record<string, unknown> = Object(metadata);
  if (!isValidName(orderer)) return null;
  if (channel === undefined) return { orderer };
  return isValidName(channel) ? { channel, orderer } : null;
}
