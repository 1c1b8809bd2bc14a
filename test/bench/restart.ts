/**
 * `restart`: kills an orderer and restarts a cluster while a client waits on every channel. The
 * cost per channel should not depend on the number of channels, and NATS should drop no connection.
 */
import type { Client } from '@cairn/client';
import { type Bench, say } from './bench.ts';
import { dataFolder, parseCounts, readFlags, type Values } from './options.ts';
import { type LocalCluster, withLocalCluster } from './support/local-cluster.ts';
import { describeMachine } from './support/machine.ts';

const flags = {
  channels: { value: '100,1000', meaning: 'channel counts, each measured on a new cluster' },
  folder: dataFolder,
};

export const restartBench: Bench = {
  name: 'restart',
  summary: 'disconnections, messages and time per channel after a kill and a full restart',
  flags,
  run: async (words) => runRestart(readFlags(flags, words)),
};

const SUBMIT_TIMEOUT_MS = 300_000;

/** Counted by the NATS server since it started. */
interface Counters {
  readonly messages: number;
  readonly disconnections: number;
}

interface Cost {
  readonly event: string;
  readonly disconnections: number;
  readonly messagesPerChannel: number;
  readonly msPerChannel: number;
}

async function runRestart({ channels, folder }: Values<typeof flags>): Promise<void> {
  const counts = parseCounts('channels', channels);
  for (const line of describeMachine('.')) say(line);
  const results: Cost[][] = [];
  for (const count of counts) {
    const names = Array.from({ length: count }, (_, at) => `tenant${at}`);
    const plan = { folder, orderers: 3, channels: names };
    results.push(await withLocalCluster(plan, (cluster) => measureEvents(cluster, names)));
  }
  for (const [at, first] of results.length > 1 ? results[0]!.entries() : []) {
    const last = results.at(-1)![at]!;
    const messages = (last.messagesPerChannel / first.messagesPerChannel).toFixed(2);
    const time = (last.msPerChannel / first.msPerChannel).toFixed(2);
    say(`${first.event}, last / first count, per channel: messages ${messages}, time ${time}`);
  }
  if (results.flat().some(({ disconnections }) => disconnections > 0)) {
    throw new Error('A connection to NATS was dropped.');
  }
}

async function measureEvents(cluster: LocalCluster, names: readonly string[]): Promise<Cost[]> {
  const submitToAll = (client: Client) =>
    Promise.all(
      names.map((name) => client.channel(name).submit('x', { timeoutMs: SUBMIT_TIMEOUT_MS })),
    );
  const measure = async (
    event: string,
    before: Counters,
    work: () => Promise<unknown>,
    killed?: string,
  ) => {
    const startMs = performance.now();
    await work();
    const msPerChannel = (performance.now() - startMs) / names.length;
    const after = await readCounters(cluster, killed);
    const messagesPerChannel = (after.messages - before.messages) / names.length;
    const disconnections = after.disconnections - before.disconnections;
    const cost = `${messagesPerChannel.toFixed(0)} messages and ${msPerChannel.toFixed(1)} ms per channel`;
    say(`${names.length} channels, ${event}: ${disconnections} disconnections, ${cost}`);
    return { event, disconnections, messagesPerChannel, msPerChannel };
  };
  const client = await cluster.connect();
  try {
    await submitToAll(client);
    const { name, pid } = await findBusiestLeader(cluster);
    const kill = () => {
      process.kill(pid, 'SIGKILL');
      return submitToAll(client);
    };
    const killed = await measure('killed orderer', await readCounters(cluster, name), kill, name);
    await cluster.run('down');
    const restart = () => Promise.all([cluster.run('up', '--detach'), submitToAll(client)]);
    return [killed, await measure('full restart', { messages: 0, disconnections: 0 }, restart)];
  } finally {
    await client.close();
  }
}

async function findBusiestLeader(cluster: LocalCluster) {
  const status: { channels: { leader: string | null }[] } = JSON.parse(
    await cluster.run('status', '--json'),
  );
  const countLed = (name: string) => status.channels.filter(({ leader }) => leader === name).length;
  const busiest = cluster
    .orderers()
    .reduce((one, other) => (countLed(other.name) > countLed(one.name) ? other : one));
  say(`${busiest.name} leads ${countLed(busiest.name)} of ${status.channels.length} channels`);
  return busiest;
}

/** Counts the connections that NATS dropped, and those that a surviving orderer closed itself. */
async function readCounters(cluster: LocalCluster, killed?: string): Promise<Counters> {
  const { in_msgs: messages } = await cluster.monitor<{ in_msgs: number }>('varz');
  const { connections } = await cluster.monitor<{
    connections: { name?: string; reason: string }[];
  }>('connz?state=closed');
  const survivors = cluster.orderers().filter(({ name }) => name !== killed);
  const dropped = connections.filter(
    ({ name, reason }) =>
      /Slow Consumer|Stale/.test(reason) || survivors.some((each) => name?.includes(each.name)),
  );
  for (const { name, reason } of dropped) say(`  ${name} was disconnected: ${reason}`);
  return { messages, disconnections: dropped.length };
}
