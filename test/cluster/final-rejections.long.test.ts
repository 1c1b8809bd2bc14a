/**
 * Pauses the followers so that submissions end with an unknown outcome, and retries them until the
 * outcome is known. It uses the library, REST and plain NATS, against both the leader and a
 * follower. No block may contradict a rejection, whether or not the leader changes.
 */
import type { Client } from '@cairn/client';
import type { CairnError } from '@cairn/transport';
import type { NatsConnection } from 'nats';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { request } from '../support/plain-nats.ts';

interface Reply {
  readonly status: number;
  readonly error?: { readonly code: string };
}

/** `unknown`, `receipt`, or an error code. */
type Told = string;

const SUBMISSIONS = 5;
const HANG_MS = 8_000;

describe('after an unknown outcome', () => {
  let cluster: TestCluster;
  let client: Client;
  let bare: NatsConnection;

  beforeAll(async () => {
    cluster = await startCluster({ orderers: 3 });
    client = await cluster.sdk();
    bare = await cluster.bare();
  });

  afterAll(() => cluster?.close());

  const doors = (leader: string, follower: string) => ({
    library: async (id: string): Promise<Told> => {
      try {
        await client.channel('mychannel').submit('pay 5', { id, timeoutMs: 500 });
        return 'receipt';
      } catch (error) {
        return (error as CairnError).code;
      }
    },
    rest: async (id: string): Promise<Told> => {
      const path = '/v1/channels/mychannel/transactions';
      const headers = { 'Idempotency-Key': id, 'Cairn-Timeout-Ms': '500' };
      const signal = AbortSignal.timeout(20_000);
      const request = { method: 'POST', body: 'pay 5', headers, signal };
      const reply = fetch(`${cluster.place(leader).http}${path}`, request);
      const json = reply.then((response) => response.json() as Promise<Reply>);
      return codeOf(await json.catch(() => null));
    },
    leader: (id: string) => bareSubmit('cairn.mychannel.submit', id),
    follower: (id: string) => bareSubmit(`cairn.mychannel.submit.${follower}`, id),
  });

  async function bareSubmit(subject: string, id: string): Promise<Told> {
    const fields = { 'Nats-Msg-Id': id, 'Cairn-Timeout-Ms': '500' };
    const reply = await request(bare, subject, 'pay 5', fields).catch(
      () => 'no responders' as const,
    );
    return reply === 'no responders' ? 'OUTCOME_UNKNOWN' : codeOf(reply.json);
  }

  function codeOf(reply: Reply | null): Told {
    // A lost connection also leaves the outcome unknown.
    if (reply === null) return 'OUTCOME_UNKNOWN';
    return reply.status === 200 ? 'receipt' : (reply.error?.code ?? 'nonsense');
  }

  test.each([
    ['the same leader goes on', false],
    ['another leader takes over', true],
  ])(
    'a rejected transaction never appears in a block: %s',
    async (name, isReplaced) => {
      const { leader } = await cluster.settled();
      const followers = cluster.names.filter((each) => each !== leader);
      const told = new Map<string, Told>();
      for (const each of followers) cluster.pause(each);
      const isOver = AbortSignal.timeout(3 * HANG_MS);
      const applications = Object.entries(doors(leader, followers[0]!)).flatMap(([door, submit]) =>
        Array.from({ length: SUBMISSIONS }, async (_, at) => {
          const id = `${name.replaceAll(' ', '-')}-${door}-${at}`;
          do told.set(id, await submit(id));
          while (told.get(id) === 'OUTCOME_UNKNOWN' && !isOver.aborted);
        }),
      );
      await new Promise((resolve) => setTimeout(resolve, HANG_MS));
      if (isReplaced) cluster.pause(leader);
      for (const each of followers) cluster.continue(each);
      await cluster.waitForLeader('mychannel', isReplaced ? leader : null);
      if (isReplaced) cluster.continue(leader);
      await Promise.all(applications);
      const rejected = [...told].filter(
        ([, code]) => code !== 'receipt' && code !== 'OUTCOME_UNKNOWN',
      );
      await client.channel('mychannel').submit('all that came before is ordered by now');
      const ordered = new Set<string>();
      for await (const { transactions } of client.channel('mychannel').blocks()) {
        for (const { id } of transactions) ordered.add(id);
      }
      expect(rejected.filter(([id]) => ordered.has(id))).toEqual([]);
      expect([...told.values()].filter((code) => code === 'receipt').length).toBeGreaterThan(0);
    },
    180_000,
  );
});
