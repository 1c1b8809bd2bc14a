/** When a client moves to another NATS server. Server `n` is in the site of `orderer<n>`. */
import { utf8 } from '@cairn/ledger';
import { type Bus, headerNames, rejection, type ServerPool, subjectsOf } from '@cairn/transport';
import { expect, test } from 'vitest';
import { ChannelPin } from '../../src/pin.ts';
import { ServerSearch } from '../../src/routing/server-search.ts';
import { CHANNEL } from '../support/sample-channel.ts';
import { infoReply } from '../support/scripted-orderer.ts';
import { seededRandom, VirtualTime } from '../support/virtual-time.ts';

const SERVERS = ['1', '2', '3'];
const members = SERVERS.map((n) => ({
  id: Number(n),
  name: `orderer${n}`,
  role: 'voter',
  active: true,
  height: 1,
}));

/** The client uses server 3, whose link to the leader's site is cut. */
function network() {
  const clock = new VirtualTime();
  const subjects = subjectsOf();
  const state = {
    server: '3',
    leader: 'orderer1' as string | null,
    reaches: (server: string, site: string) => [server, site].sort().join() !== '1,3',
    isDenied: false,
    isCongested: false,
    addresses: SERVERS,
    /** Returns the server to which an address leads. */
    dial: (address: string) => address,
    onProbe: () => {},
    probedAtMs: new Set<number>(),
    moves: [] as string[],
  };
  const busAt = (server: () => string, isSilent = () => false) => {
    const request: Bus['request'] = (subject, _payload, { timeoutMs }, done) => {
      const site = SERVERS.find((n) => subject === subjects.infoFrom(CHANNEL, `orderer${n}`));
      if (isSilent() || !state.reaches(server(), site ?? server())) {
        return clock.after(timeoutMs, () => done({ kind: 'timeout' }));
      }
      // Followers relay the leader's reply, so every reply names the leader.
      const info = { ...infoReply(), leader: state.leader, members };
      const body = state.isDenied && site ? rejection('NOT_ALLOWED', {}) : info;
      const code = body === info ? undefined : '403';
      const header = (name: string) => (name === headerNames.errorCode ? code : undefined);
      const message = { payload: utf8(JSON.stringify(body)), header } as never;
      return clock.after(1, () => done({ kind: 'reply', message }));
    };
    return {
      request,
      flush() {},
      get server() {
        return { name: server(), address: server() };
      },
    } as Bus;
  };
  const pool: ServerPool = {
    get addresses() {
      return state.addresses;
    },
    probe(address, query) {
      state.probedAtMs.add(clock.monotonicMs());
      state.onProbe();
      const server = state.dial(address);
      return query(busAt(() => server));
    },
    async moveTo(address) {
      state.server = state.dial(address);
      state.moves.push(state.server);
    },
  };
  const bus = busAt(
    () => state.server,
    () => state.isCongested,
  );
  const closed = new AbortController().signal;
  const search = new ServerSearch({ bus, pool, subjects, clock, random: seededRandom(), closed });
  const pin = new ChannelPin(CHANNEL, null);
  const failFor = async (durationMs: number) => {
    for (let ms = 0; ms < durationMs; ms += 500) {
      search.suspect(pin);
      await clock.pass(500);
    }
  };
  return Object.assign(state, { failFor });
}

test('a stranded client moves once, to the server that reaches the most members', async () => {
  const client = network();
  await client.failFor(1_500);
  expect(client.probedAtMs.size).toBe(0);
  await client.failFor(4_000);
  expect(client.moves).toEqual(['2']);
  await client.failFor(60_000);
  expect([client.moves, client.probedAtMs.size]).toEqual([['2'], 1]);
});

test('a client does not probe if every member responds, or if it may not query them', async () => {
  for (const change of [{ leader: null, reaches: () => true }, { isDenied: true }]) {
    const client = network();
    Object.assign(client, change);
    await client.failFor(60_000);
    expect([client.moves, client.probedAtMs.size]).toEqual([[], 0]);
  }
});

test('without a leader a client stays, and probes every 15 to 30 seconds', async () => {
  const client = network();
  client.leader = null;
  await client.failFor(300_000);
  expect(client.moves).toEqual([]);
  const times = [...client.probedAtMs];
  for (const [at, timeMs] of times.slice(5).entries()) {
    // A search itself takes up to four seconds.
    expect(timeMs - times[at + 4]!).toBeGreaterThan(15_000);
    expect(timeMs - times[at + 4]!).toBeLessThan(35_000);
  }
  client.leader = 'orderer1';
  await client.failFor(35_000);
  expect(client.moves).toEqual(['2']);
});

test('a client stays if an election ends while it probes', async () => {
  const client = network();
  client.leader = null;
  client.onProbe = () => Object.assign(client, { leader: 'orderer2' });
  await client.failFor(60_000);
  expect([client.moves, client.probedAtMs.size]).toEqual([[], 1]);
});

test('a client stays if only its own connection is congested', async () => {
  const client = Object.assign(network(), { isCongested: true, reaches: () => true });
  await client.failFor(60_000);
  expect(client.probedAtMs.size).toBeGreaterThan(0);
  expect(client.moves).toEqual([]);
});

test('a client moves again if a load balancer returns it to the same server', async () => {
  const targets = ['2', '3', '3', '1'];
  const client = Object.assign(network(), { addresses: ['lb'], dial: () => targets.shift()! });
  await client.failFor(5_500);
  expect([client.moves, client.probedAtMs.size]).toEqual([['3', '3', '1'], 1]);
});
