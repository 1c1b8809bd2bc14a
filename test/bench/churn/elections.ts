/**
 * The `elections` part of `churn`. A real election takes seconds, so three orderers run in this
 * thread, in virtual time, with an in-memory bus and disks. No orderer ever restarts.
 */
import {
  decodeGenesis,
  encodeKey,
  genesisBlock,
  initialConfig,
  orThrow,
  parseChannelName,
  parseOrdererName,
} from '@cairn/ledger';
import { Orderer } from '@cairn/orderer';
import { fastestCrypto } from '@cairn/platform/sodium';
import { MemoryBroker, MemoryDisk } from '../../support/memory.ts';
import { World } from '../../support/world.ts';
import { liveHeapBytes, type Workload } from './workload.ts';

const CHANNEL = parseChannelName('churn');
const NAMES = ['orderer1', 'orderer2', 'orderer3'].map(parseOrdererName);
const TIMEOUT_MS = 60_000;

const limits = {
  queue: { transactionsMax: 1_000, bytesMax: 1024 * 1024 },
  pipeline: { blocksInFlightMax: 3, bytesInFlightMax: 4 * 1024 * 1024 },
  clockSkewMsMax: 10_000,
  deliverStreamsMax: 10,
  diskReserveBytes: 0,
};

function startOrderers(world: World, broker: MemoryBroker) {
  const [crypto, clock, { random }] = [fastestCrypto(), world.clockOf(() => true), world];
  const nodes = NAMES.map((name) => {
    const [bus, signer] = [broker.connect({ name }), crypto.createSigner(random.bytes(32))];
    const content = new Map<string, Uint8Array>();
    const disk = new MemoryDisk({ schedule: (action) => void world.after(1, action) }, content);
    const options = { name, prefix: 'cairn', version: '0.0.0', signer, crypto, limits };
    const orderer = new Orderer(options, { clock, random, bus, memberBus: bus, disk });
    orderer.open();
    return { name, key: encodeKey(signer.publicKey), orderer, content };
  });
  const members = nodes.map(({ name, key }) => ({ name, key, role: 'voter' as const }));
  const config = initialConfig(
    { channel: CHANNEL, createdMs: clock.wallMs(), members },
    (member) => nodes.find(({ name }) => name === member)!.orderer.identity.directory,
  );
  const genesis = orThrow(decodeGenesis(crypto, genesisBlock(config, crypto).bytes));
  for (const { orderer } of nodes) orderer.begin(genesis, () => {});
  return nodes;
}

export async function withElections(run: (workload: Workload) => Promise<void>): Promise<void> {
  const world = new World(1);
  let isolated: string | null = null;
  const broker = new MemoryBroker({
    nowMs: () => world.nowMs,
    setTimer: (delayMs, fire) => world.after(delayMs, fire),
    schedule: (deliver, { from, to }) => {
      if (isolated === null || (from !== isolated && to !== isolated)) world.after(1, deliver);
    },
  });
  const nodes = startOrderers(world, broker);
  const leaders = () => nodes.filter(({ orderer }) => orderer.channel(CHANNEL)?.isLeader);
  const runUntil = (goal: string, isDone: () => boolean): void => {
    if (!world.runUntil(isDone, TIMEOUT_MS)) throw new Error(`Timed out before ${goal}.`);
  };
  await run({
    setting: 'three orderers in one thread, in virtual time, not counting their disks',
    concurrency: 1,
    /** Isolates the leader until the others have elected a new one, and lets it catch up. */
    async cycle() {
      runUntil('there was one leader', () => leaders().length === 1);
      isolated = leaders()[0]!.name;
      runUntil('a new leader was elected', () => leaders().some(({ name }) => name !== isolated));
      isolated = null;
      world.runFor(300);
    },
    async heaps() {
      // A real disk is not on the heap. The size of the records is measured by copying them.
      const bytes = await liveHeapBytes();
      const copies = nodes.map(({ content }) => structuredClone(content));
      const diskBytes = (await liveHeapBytes()) - bytes;
      for (const copy of copies) copy.clear();
      return { 'all three': bytes - diskBytes };
    },
  });
}
