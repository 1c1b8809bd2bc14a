/**
 * Three orderers of any checkout in virtual time, each with its own copy of the code and the real
 * write-ahead log. All delays are fixed, so every run makes the same calls.
 */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import {
  decodeGenesis,
  encodeKey,
  genesisBlock,
  initialConfig,
  orThrow,
  parseChannelName,
  parseOrdererName,
  toHex,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import type { Disk } from '@cairn/store';
import { headerNames, subjectsOf } from '@cairn/transport';
import { MemoryBroker, MemoryDisk } from '../../support/memory.ts';
import { World } from '../../support/world.ts';
import { CHANNEL } from '../support/load.ts';

const MESSAGE_MS = 0.3;
const LOG_SYNC_MS = 0.6;
const DATABASE_COMMIT_MS = 3;
const TIMEOUT_MS = 10_000;
const MIB = 2 ** 20;

const limits = {
  queue: { transactionsMax: 10_000, bytesMax: 16 * MIB },
  pipeline: { blocksInFlightMax: 3, bytesInFlightMax: 4 * MIB },
  clockSkewMsMax: 10_000,
  deliverStreamsMax: 10,
  diskReserveBytes: 0,
};

let copies = 0;

async function startOrderer(checkout: string, name: string, world: World, broker: MemoryBroker) {
  const query = `?copy=${copies++}`;
  const load = (folder: string) =>
    import(pathToFileURL(join(checkout, 'packages', folder, 'dist/index.js')).href + query);
  const { Orderer }: typeof import('@cairn/orderer') = await load('orderer');
  const { WriteAheadLog }: typeof import('@cairn/store') = await load('store');
  const { nodeCrypto: crypto }: typeof import('@cairn/platform') = await load('platform');
  const { random } = world;
  const clock = world.clockOf(() => true);
  const log = new WriteAheadLog(
    new MemoryDisk({ schedule: (commit) => void world.after(DATABASE_COMMIT_MS, commit) }),
    {
      logId: random.bytes(16),
      bytes: 8 * MIB,
      write: (_bytes, _offset, done) => void world.after(LOG_SYNC_MS, done),
    },
    clock,
  );
  const disk: Disk = {
    get: (key) => log.get(key),
    range: (range) => log.range(range),
    commit: (...request) => log.commit(...request),
    diskBytes: () => 0,
    reusableBytes: () => 0,
    freeBytes: () => Number.POSITIVE_INFINITY,
    isOpen: true,
    close: async () => {},
  };
  const bus = broker.connect({ name });
  const signer = crypto.createSigner(random.bytes(32));
  const orderer = new Orderer(
    { name, prefix: 'cairn', version: '0.0.0', signer, crypto, limits },
    { clock, random, bus, memberBus: bus, disk },
  );
  orderer.open();
  return { name: parseOrdererName(name), key: encodeKey(signer.publicKey), orderer, query };
}

export interface VirtualCluster {
  /** The query in the URLs of the modules that each role runs. */
  readonly queries: Readonly<Record<'leader' | 'follower', string>>;
  /** Commits one block per transaction, and pauses after each receipt. */
  write(blocks: number, pauseMs: number): void;
}

/** The hook in `module-copies.ts` must be registered first. */
export async function startVirtualCluster(checkout: string): Promise<VirtualCluster> {
  const world = new World(1);
  const broker = new MemoryBroker({
    nowMs: () => world.nowMs,
    setTimer: (delayMs, fire) => world.after(delayMs, fire),
    schedule: (deliver) => void world.after(MESSAGE_MS, deliver),
  });
  const nodes: Awaited<ReturnType<typeof startOrderer>>[] = [];
  for (const name of ['orderer1', 'orderer2', 'orderer3']) {
    nodes.push(await startOrderer(checkout, name, world, broker));
    // Real orderers do not tick at the same instant.
    world.runFor(37);
  }
  const members = nodes.map(({ name, key }) => ({ name, key, role: 'voter' as const }));
  const config = initialConfig(
    { channel: parseChannelName(CHANNEL), createdMs: world.clockOf(() => true).wallMs(), members },
    (member) => nodes.find(({ name }) => name === member)!.orderer.identity.directory,
  );
  const genesis = orThrow(decodeGenesis(nodeCrypto, genesisBlock(config, nodeCrypto).bytes));
  for (const { orderer } of nodes) orderer.begin(genesis, () => {});
  world.runFor(TIMEOUT_MS);
  const queryOf = (isLeader: boolean) =>
    nodes.find(({ orderer }) => orderer.channel(CHANNEL)?.isLeader === isLeader)!.query;

  const client = broker.connect({ name: 'client' });
  const submit = (): void => {
    let isCommitted = false;
    const headers = { 'Nats-Msg-Id': toHex(world.random.bytes(18)) };
    const options = { timeoutMs: TIMEOUT_MS, headers };
    client.request(subjectsOf().submit(CHANNEL), new Uint8Array(256), options, (outcome) => {
      isCommitted = outcome.kind === 'reply' && !outcome.message.header(headerNames.errorCode);
    });
    if (!world.runUntil(() => isCommitted, TIMEOUT_MS)) throw new Error('A write got no receipt.');
  };
  return {
    queries: { leader: queryOf(true), follower: queryOf(false) },
    write(blocks, pauseMs) {
      for (let block = 0; block < blocks; block++) {
        submit();
        world.runFor(pauseMs);
      }
    },
  };
}
