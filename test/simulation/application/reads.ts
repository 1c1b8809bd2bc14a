/** The operations that read a bounded result. */
import { deepStrictEqual, ok } from 'node:assert';
import type { BlockName, InfoReply, Receipt, VerifiedBlock } from '@cairn/client';
import { verifyProof } from '@cairn/client/verification';
import { versionId } from '@cairn/ledger';
import {
  ALL_LIMITS,
  type Call,
  CERTIFICATION_MS,
  concurrently,
  EXCHANGE_BYTES,
  hasCode,
  type Operation,
  pickRecent,
} from './operation.ts';
import {
  COMMIT,
  CONFIG_CHANGE,
  LEADER_READ,
  LINEARIZABLE_READ,
  LOOKUP,
  PROOF,
  READ,
  searchAmong,
  TRUST,
  VERIFICATION,
  VERIFIED_READ,
} from './round-trips.ts';

const SPREAD_MS_MAX = 1_000;
const SEARCHED_BLOCKS = 9;

const pickReceipt = ({ rng, history }: Call) => pickRecent(rng, history.receipts);

function pickId(call: Call): string {
  const { rng, history } = call;
  if (rng.happens(0.2)) return history.createId('unused');
  return rng.happens(0.7) ? pickReceipt(call).id : pickRecent(rng, history.submissions).id;
}

function expectBytes(call: Call, number: number, bytes: Uint8Array): void {
  call.cost.blocks.push(number);
  call.expect(({ blocks }) => {
    const stored = blocks[number]?.bytes;
    ok(stored && Buffer.compare(stored, bytes) === 0, `block ${number} has different bytes`);
  });
}

export function expectBlock(call: Call, block: VerifiedBlock, number: number): void {
  expectBytes(call, number, block.bytes);
  call.expect((ledger) => {
    ledger.checkPlace(block);
    const ids = block.transactions.map(({ id }) => id);
    deepStrictEqual([block.number, ids], [number, ledger.idsIn(number)]);
  });
}

export function expectProof(call: Call, id: string, proof: string): void {
  const { genesis, crypto } = call.cluster;
  const proved = verifyProof(proof, { genesis: genesis[0]!.bytes, crypto });
  call.cost.bytes += proof.length;
  call.expect((ledger) => {
    const { block, index } = ledger.positions.get(id) ?? {};
    deepStrictEqual([proved.block, proved.index], [block, index]);
  });
}

/** A read may deny a receipt only if a recovery has discarded its block. Rethrows other errors. */
function expectDiscarded(call: Call, receipt: Receipt, error: unknown): null {
  if (!hasCode(error, 'BLOCK_NOT_FOUND')) throw error;
  const { block: number, blockHash: hash } = receipt;
  call.expect((ledger) => ok(!ledger.hasPlace({ number, hash }), `it denied block ${number}`));
  return null;
}

/** Returns the newest version, or 0 for a new key. */
export async function readNewest(call: Call, key: string): Promise<number> {
  const entry = await call.channel.key(key).newest(call.limits);
  const version = entry?.version ?? 0;
  call.cost.bytes += EXCHANGE_BYTES;
  call.expect((ledger, heightMin) => {
    if (entry !== null) ledger.checkTransaction(versionId(key, version), entry);
    ledger.checkNewest(key, version, heightMin);
  });
  return version;
}

async function readHeight(call: Call): Promise<void> {
  const height = await call.channel.height(call.limits);
  call.cost.bytes += EXCHANGE_BYTES;
  call.expect((ledger, heightMin) => ledger.checkHeight(height, heightMin));
}

/**
 * Each read begins while earlier ones are in flight. Another application commits in between, so the
 * replies to the earlier reads are too old for the later ones.
 */
async function readOverlapping(call: Call): Promise<void> {
  const { rng, rival, history, limits } = call;
  const { world } = call.cluster;
  const [key, startMs] = [rng.pick(call.keys), world.nowMs];
  await readHeight(call.step());
  const latencyMs = Math.min(world.nowMs - startMs, SPREAD_MS_MAX);
  call.cost.waitMs += latencyMs;
  await concurrently(6, async (at) => {
    await world.sleep((at * latencyMs) / 6);
    if (at % 2 === 1) history.acknowledge(await rival.channel.submit('between reads', limits));
    await concurrently(2, (kind) =>
      kind === 0 ? readNewest(call.step(), key) : readHeight(call.step()),
    );
  });
}

async function readHistory(call: Call): Promise<void> {
  const { channel, rng, limits } = call;
  const key = rng.pick(call.keys);
  const [after, limit, reverse] = [rng.below(3), rng.pick([2, 60]), rng.happens(0.5)];
  const versions: number[] = [];
  for await (const entry of channel.key(key).history({ after, limit, reverse, ...limits })) {
    const count = versions.push(entry.version);
    const due = reverse ? versions[0]! + 1 - count : after + count;
    call.cost.bytes += EXCHANGE_BYTES;
    call.expect((ledger) => ledger.checkTransaction(versionId(key, due), entry));
  }
  call.expect((ledger, heightMin) => {
    const newest = Math.max(after, ...versions);
    deepStrictEqual(versions.length, Math.min(limit, newest - after));
    if (reverse || versions.length < limit) ledger.checkNewest(key, newest, heightMin);
  });
}

async function lookUp(call: Call): Promise<void> {
  const id = pickId(call);
  const found = await call.channel.lookup(id, call.limits);
  if (found === null) return call.expect((ledger, heightMin) => ledger.checkAbsent(id, heightMin));
  const isSigned = call.channel.isSignedByAuthor(found);
  call.cost.blocks.push(found.block);
  call.expect((ledger) => {
    ledger.checkTransaction(id, found);
    deepStrictEqual(isSigned, call.cluster.writer !== null);
  });
}

async function readState(call: Call): Promise<void> {
  const id = pickId(call);
  const { state, block, index } = await call.channel.transaction(id, call.limits);
  call.expect((ledger, heightMin) => {
    if (state !== 'committed') return ledger.checkAbsent(id, heightMin);
    const position = ledger.positions.get(id);
    deepStrictEqual([block, index], [position?.block, position?.index]);
  });
}

async function readBlock(call: Call): Promise<void> {
  const receipt = pickReceipt(call);
  const number = receipt.block;
  const name = call.rng.pick<BlockName>([number, number, 'newest', 'oldest', 'config']);
  const certified = call.rng.happens(0.2);
  if (certified) call.cost.waitMs += CERTIFICATION_MS;
  const block = await call.channel.block(name, { certified, ...call.limits }).catch((error) => {
    if (name !== number) throw error;
    return expectDiscarded(call, receipt, error);
  });
  if (block === null) return;
  // A second attempt may be served a newer block.
  if (name === 'newest') call.cost.streamedFrom = block.number + 1;
  expectBlock(call, block, name === number ? number : block.number);
  call.expect((ledger, heightMin) => {
    ok(block.certified || !certified, 'the block is not certified');
    if (name === 'oldest') deepStrictEqual(block.number, 0);
    if (name === 'newest') ledger.checkHeight(block.number + 1, heightMin);
    if (name === 'config') ledger.checkNewestConfig(block.number, heightMin);
  });
}

function expectInfo(call: Call, info: InfoReply, isConfirmed: boolean): void {
  call.expect((ledger, heightMin) => {
    ledger.checkPlace({ number: 0, hash: info.channelId });
    ledger.checkHeight(info.height, isConfirmed ? heightMin : 0);
  });
}

async function readInfo(call: Call): Promise<void> {
  const { application, channel, limits, rng } = call;
  const usesHandle = rng.happens(0.5);
  if (!usesHandle) call.record.knowsChannelId = false;
  const info = await (usesHandle
    ? channel.info(limits)
    : application.client.info(channel.name, limits));
  expectInfo(call, info, info.leader !== null);
}

async function readConfiguration(call: Call): Promise<void> {
  const { tip } = call.history;
  const { block, config, confirmed } = await call.channel.configuration(call.limits);
  if (block > tip.number) call.cost.roundTrips += CONFIG_CHANGE;
  call.expect((ledger, heightMin) => {
    ledger.checkNewestConfig(block, confirmed ? heightMin : 0);
    deepStrictEqual(config, ledger.configIn(block));
  });
}

async function requireBlock(call: Call): Promise<void> {
  const number = pickReceipt(call).block + call.rng.pick([0, 1, 1_000]);
  try {
    await call.channel.requireBlock(number, call.limits);
    call.expect((ledger) => ledger.checkHeight(number + 1, 0));
  } catch (error) {
    if (!hasCode(error, 'BLOCK_NOT_FOUND')) throw error;
    call.expect((_, heightMin) => ok(number >= heightMin, `it denied block ${number}`));
  }
}

async function searchByTime(call: Call): Promise<void> {
  const sinceMs = pickReceipt(call).timestampMs! + call.rng.below(2);
  // A search may probe any block of its range.
  const from = Math.max(0, call.history.tip.number + 1 - SEARCHED_BLOCKS);
  const found = await call.channel.firstBlockSince(sinceMs, { from, ...call.limits });
  for (let number = from; number <= call.history.tip.number; number++)
    call.cost.blocks.push(number);
  call.expect(({ blocks }, heightMin) => {
    const first = blocks.findIndex(({ header }, at) => at >= from && header.timestampMs >= sinceMs);
    if (found !== null) deepStrictEqual(found, first);
    else ok(first === -1 || first >= heightMin, `it missed block ${first}`);
  });
}

async function prove(call: Call): Promise<void> {
  const receipt = pickReceipt(call);
  call.cost.waitMs += CERTIFICATION_MS;
  const proof = await call.channel
    .prove(receipt.id, call.limits)
    .catch((error) => expectDiscarded(call, receipt, error));
  if (proof !== null) expectProof(call, receipt.id, proof);
}

async function auditOrderer(call: Call): Promise<void> {
  const { channel, rng } = call;
  const orderer = rng.pick(call.orderers);
  const info = await channel.infoOf(orderer);
  expectInfo(call, info, info.leader === orderer);
  if (info.height === 0) return;
  const from = rng.below(info.height);
  expectBlock(call.step(), await channel.blockOf(orderer, from), from);
  const batch = await channel.batchOf(orderer, from, 3);
  for (const [at, bytes] of batch.entries()) expectBytes(call.step(), from + at, bytes);
}

async function readCheckpoint(call: Call): Promise<void> {
  const checkpoint = await call.channel.readTree('checkpoint', call.limits);
  const [, size] = Buffer.from(checkpoint).toString().split('\n');
  call.expect((ledger) => ledger.checkHeight(Number(size), 1));
}

async function synchronizeLightClient(call: Call): Promise<void> {
  const { state } = await call.channel.findState();
  const light = await call.channel.light({ state });
  // The state may come from a member whose checkpoint is ahead of the leader's.
  call.cost.waitMs += CERTIFICATION_MS;
  const { height, channelId } = await light.update();
  call.expect((ledger) => {
    ledger.checkPlace({ number: 0, hash: channelId });
    ledger.checkHeight(height, 1);
  });
}

export const audit: Operation = {
  name: 'audit of one orderer',
  roundTrips: LEADER_READ + READ + VERIFICATION + READ,
  obeys: [],
  run: auditOrderer,
};

export const reads: readonly Operation[] = [
  {
    name: 'newest',
    roundTrips: VERIFIED_READ,
    obeys: ALL_LIMITS,
    run: async (call) => void (await readNewest(call, call.rng.pick(call.keys))),
  },
  { name: 'height', roundTrips: LEADER_READ, obeys: ALL_LIMITS, run: readHeight },
  {
    name: 'overlapping reads',
    roundTrips: LEADER_READ + COMMIT + VERIFIED_READ,
    obeys: [],
    run: readOverlapping,
  },
  // The second page needs its own tile.
  {
    name: 'history',
    roundTrips: VERIFIED_READ + LINEARIZABLE_READ + READ,
    obeys: ['signal'],
    run: readHistory,
  },
  { name: 'lookup', roundTrips: LOOKUP + VERIFICATION, obeys: ALL_LIMITS, run: lookUp },
  { name: 'transaction', roundTrips: LINEARIZABLE_READ, obeys: ALL_LIMITS, run: readState },
  { name: 'block', weight: 2, roundTrips: VERIFIED_READ, obeys: ALL_LIMITS, run: readBlock },
  { name: 'info', roundTrips: LEADER_READ, obeys: ALL_LIMITS, run: readInfo },
  {
    name: 'configuration',
    roundTrips: LEADER_READ + READ + VERIFICATION,
    obeys: ALL_LIMITS,
    run: readConfiguration,
  },
  { name: 'requireBlock', roundTrips: LEADER_READ, obeys: ALL_LIMITS, run: requireBlock },
  {
    name: 'firstBlockSince',
    roundTrips: LEADER_READ + searchAmong(SEARCHED_BLOCKS) + VERIFICATION,
    obeys: ['signal'],
    run: searchByTime,
  },
  { name: 'prove', roundTrips: LINEARIZABLE_READ + PROOF, obeys: ALL_LIMITS, run: prove },
  { name: 'readTree', weight: 0.5, roundTrips: READ, obeys: ALL_LIMITS, run: readCheckpoint },
  {
    name: 'light client',
    weight: 0.5,
    // `findState` reads the height, and then a proof and a checkpoint that cover the newest block.
    roundTrips: TRUST + LINEARIZABLE_READ + 2 * READ + READ,
    obeys: [],
    run: synchronizeLightClient,
  },
  audit,
];
