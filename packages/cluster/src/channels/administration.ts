/** Administrative requests to orderers. */
import { type AdministrationPorts, administer, listChannels } from '@cairn/client';
import { unavailable } from '@cairn/toolkit';
import { type CairnError, cairnError, type InfoReply, jsonIn } from '@cairn/transport';
import type { Connection } from '../connection.ts';
import { readClusterFile } from '../directory/cluster-file.ts';

export function noAnswerError(orderer: string): CairnError {
  const message = `${orderer} does not answer: start it first. "cairn status" names all orderers.`;
  return cairnError('NO_ANSWER', { message });
}

export async function requestFrom(
  orderer: string,
  verb: Parameters<typeof administer>[1],
  body: object,
  ports: AdministrationPorts,
): Promise<unknown> {
  const message = await administer(orderer, verb, body, ports);
  if (message !== null) return jsonIn(message);
  throw noAnswerError(orderer);
}

/** As one orderer of each describes it. `onSilence` gets a sentence where nobody answers. */
export async function describeAllChannels(
  connection: Connection,
  onSilence = (sentence: string): void => {
    throw unavailable('NO_LEADER', sentence);
  },
): Promise<readonly InfoReply[]> {
  const known = readClusterFile(connection.clusterDir)?.channels ?? [];
  const infos = await listChannels(connection, known);
  for (const name of known) {
    if (infos.some(({ channel }) => channel === name)) continue;
    onSilence(`No orderer answers for ${name}: "cairn status" says why.`);
  }
  return infos;
}

/** Each channel waits for its orderers most of the time. */
const CHANNELS_AT_ONCE = 8;

/** A failure in one channel does not keep the others from the work. Returns all failures. */
export async function forEachConcurrently<Item>(
  items: readonly Item[],
  work: (item: Item) => Promise<void>,
  atOnce = CHANNELS_AT_ONCE,
): Promise<readonly unknown[]> {
  const failures: unknown[] = [];
  const waiting = items.values();
  const workOn = async (): Promise<void> => {
    for (const item of waiting) await work(item).catch((error) => failures.push(error));
  };
  await Promise.all(Array.from({ length: atOnce }, workOn));
  return failures;
}
