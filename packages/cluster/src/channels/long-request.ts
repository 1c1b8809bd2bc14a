/**
 * A request on which an orderer works for as long as it needs. The command waits while that process runs, and no longer: the
 * reply of a process that has ended never comes.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { administer } from '@cairn/client';
import { until } from '@cairn/toolkit';
import { cairnError, jsonIn } from '@cairn/transport';
import type { Connection } from '../connection.ts';
import { requestFrom } from './administration.ts';

const LONGEST_MS = 24 * 60 * 60 * 1000;
const LOOK_EVERY_MS = 1_000;
/** A busy orderer may take longer than usual to say under which id it runs. */
const FOUND_WITHIN_MS = 10_000;
const ALL_SERVICES = '$SRV.PING.cairn';
const NOTHING = new Uint8Array(0);

/** `timeoutMs` of the connection: for how long the orderer may be silent. */
export async function requestLong(
  orderer: string,
  verb: Parameters<typeof administer>[1],
  connection: Connection,
): Promise<unknown> {
  const { patient } = connection;
  const process = await processOf(orderer, connection);
  const request = requestFrom(orderer, verb, {}, { ...patient, timeoutMs: LONGEST_MS });
  // Without permission for service discovery nobody knows whether it still runs.
  if (process === null) return await request;
  const answered = new AbortController();
  const ended = async (): Promise<never> => {
    await untilSilent(process, connection, answered.signal);
    const seconds = patient.timeoutMs / 1000;
    const message = `${orderer} has ended or lost its connection before it was done: it has been silent for ${seconds} s. See "cairn status", then repeat this command.`;
    throw cairnError('NO_ANSWER', { message });
  };
  try {
    return await Promise.race([request, ended()]);
  } finally {
    answered.abort();
  }
}

/** The id under which the running process of an orderer answers, and no later one. */
async function processOf(orderer: string, { bus }: Connection): Promise<string | null> {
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
  bus.publish(ALL_SERVICES, NOTHING, { reply: inbox });
  bus.flush();
  const id = await until(FOUND_WITHIN_MS, async () => found[0] ?? null, { everyMs: 10 });
  subscription.close();
  return id;
}

async function untilSilent(
  process: string,
  { bus, patient }: Connection,
  signal: AbortSignal,
): Promise<void> {
  let heardMs = performance.now();
  while (performance.now() - heardMs < patient.timeoutMs) {
    await sleep(Math.min(LOOK_EVERY_MS, patient.timeoutMs), undefined, { signal });
    const isHeard = await new Promise<boolean>((resolve) => {
      const done = ({ kind }: { readonly kind: string }) => resolve(kind === 'reply');
      bus.request(`${ALL_SERVICES}.${process}`, NOTHING, { timeoutMs: LOOK_EVERY_MS }, done);
      bus.flush();
    });
    if (isHeard) heardMs = performance.now();
  }
}
