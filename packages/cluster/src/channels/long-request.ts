/**
 * Requests that an orderer can take arbitrarily long to complete. The caller waits only while the
 * orderer's process is alive, because a process that has exited will never reply.
 */
import type { administer } from '@cairn/client/administration';
import { until } from '@cairn/toolkit';
import { cairnError, jsonIn } from '@cairn/transport';
import type { Connection } from '../connection.ts';
import { noReplyError, requestFrom } from './administration.ts';

const REQUEST_TIMEOUT_MS = 24 * 60 * 60 * 1000;
const PING_INTERVAL_MS = 1_000;
const PINGS_PER_TIMEOUT_MIN = 4;
/** A busy orderer can be slow to report its service id. */
const DISCOVERY_TIMEOUT_MS = 10_000;
const ALL_SERVICES = '$SRV.PING.cairn';
const EMPTY_PAYLOAD = new Uint8Array(0);

/**
 * The connection's timeout limits how long the orderer can go without responding to pings. `watch`
 * runs while the request is open, and can fail it.
 */
export async function requestLong(
  orderer: string,
  verb: Parameters<typeof administer>[1],
  connection: Connection,
  body: object = {},
  watch: (finished: AbortSignal) => Promise<never> = () => new Promise(() => {}),
): Promise<unknown> {
  const { patient } = connection;
  const process = await findServiceId(orderer, connection);
  // The login may lack permission for discovery, or the orderer may be paused. A paused orderer keeps
  // its subscriptions, so NATS would not report that the request has no responders.
  const pingSubject =
    process === null
      ? connection.subjects.admin(orderer, 'backup-progress')
      : `${ALL_SERVICES}.${process}`;
  if (process === null && !(await responds(pingSubject, connection))) throw noReplyError(orderer);
  const request = requestFrom(orderer, verb, body, { ...patient, timeoutMs: REQUEST_TIMEOUT_MS });
  const finished = new AbortController();
  const ended = async (): Promise<never> => {
    await untilSilent(pingSubject, connection, finished.signal);
    const seconds = patient.timeoutMs / 1000;
    const message = `${orderer} stopped or lost its connection before finishing: it has not responded for ${seconds} s. Check "cairn status", then repeat this command.`;
    throw cairnError('NO_ANSWER', { message });
  };
  return await Promise.race([request, ended(), watch(finished.signal)]).finally(() =>
    finished.abort(),
  );
}

const responds = (subject: string, { bus, patient: { timeoutMs } }: Connection): Promise<boolean> =>
  new Promise((resolve) => {
    bus.request(subject, EMPTY_PAYLOAD, { timeoutMs }, ({ kind }) => resolve(kind === 'reply'));
    bus.flush();
  });

/** Returns the service id of the orderer's current process. The id changes on every restart. */
async function findServiceId(orderer: string, { bus }: Connection): Promise<string | null> {
  const found: string[] = [];
  const inbox = bus.createInbox();
  const subscription = bus.subscribe(inbox, (message) => {
    const { id, metadata } = (jsonIn(message) ?? {}) as {
      readonly id?: unknown;
      readonly metadata?: { readonly orderer?: unknown; readonly channel?: unknown };
    };
    const isOrderer = metadata?.orderer === orderer && metadata.channel === undefined;
    if (isOrderer && typeof id === 'string') found.push(id);
  });
  bus.publish(ALL_SERVICES, EMPTY_PAYLOAD, { reply: inbox });
  bus.flush();
  const id = await until(DISCOVERY_TIMEOUT_MS, async () => found[0] ?? null, { everyMs: 10 });
  subscription.close();
  return id;
}

/** Pings overlap, because a round trip can take longer than their interval. Abort to stop them. */
export function untilSilent(
  subject: string,
  { bus, patient: { timeoutMs } }: Connection,
  signal: AbortSignal,
): Promise<void> {
  return new Promise((resolve) => {
    const silence = setTimeout(resolve, timeoutMs);
    const ping = (): void => {
      bus.request(subject, EMPTY_PAYLOAD, { timeoutMs }, ({ kind }) => {
        if (kind === 'reply' && !signal.aborted) silence.refresh();
      });
      bus.flush();
    };
    const pings = setInterval(ping, Math.min(PING_INTERVAL_MS, timeoutMs / PINGS_PER_TIMEOUT_MIN));
    signal.addEventListener('abort', () => {
      clearTimeout(silence);
      clearInterval(pings);
    });
  });
}
