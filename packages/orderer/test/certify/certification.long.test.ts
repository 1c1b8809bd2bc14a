/** Tests checkpoints in a whole cluster: what each orderer signs and when, and what readers get. */
import {
  type Block,
  blockLeaf,
  checkProof,
  concatBytes,
  cosignaturesOf,
  isCertified,
  orThrow,
  parseCheckpoint,
  parseProof,
  parseUpdate,
  type SignedCheckpoint,
  trustGenesis,
  utf8Decode,
  verifyConsistency,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { describe, expect, test } from 'vitest';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';

function cluster(orderers = 3, seed = 7): MemoryCluster {
  const made = new MemoryCluster({ seed, orderers });
  made.start();
  made.awaitLeader();
  return made;
}

const submit = (world: MemoryCluster, id: string) =>
  world.call(subjects.submit('mychannel'), `payload of ${id}`, { 'Nats-Msg-Id': id });

function textOf(world: MemoryCluster, request: string, from?: string): string {
  const subject =
    from === undefined ? subjects.fetch('mychannel') : subjects.fetchFrom('mychannel', from);
  const { message, json } = world.call(subject, request);
  expect(json, request).toBeNull();
  return utf8Decode(message!.payload)!;
}

const checkpointOf = (world: MemoryCluster, from: string): SignedCheckpoint =>
  orThrow(parseCheckpoint(textOf(world, 'checkpoint', from)));

const genesisOf = (world: MemoryCluster): Block => world.genesis.get('mychannel')!;

/** Counts the voters with a valid signature on the checkpoint. */
function signers(world: MemoryCluster, checkpoint: SignedCheckpoint): number {
  const { cosigners, config } = orThrow(trustGenesis(nodeCrypto, genesisOf(world).bytes));
  const cosignatures = orThrow(cosignaturesOf(nodeCrypto, checkpoint, cosigners));
  expect(isCertified(config, cosignatures)).toBe(true);
  return cosignatures.length;
}

describe("a channel's checkpoint", () => {
  test('is the same on every orderer, and all voters have signed it', () => {
    const world = cluster();
    for (const id of ['a', 'b', 'c']) submit(world, id);
    world.awaitHeight(4);
    world.world.runFor(500);
    const texts = world.nodes.map(({ name }) => {
      const checkpoint = checkpointOf(world, name);
      expect(signers(world, checkpoint), name).toBe(3);
      return checkpoint.text;
    });
    expect(new Set(texts).size).toBe(1);
    expect(texts[0]).toMatch(/^cairn\/mychannel\/[0-9a-f]{64}\n4\n/);
  });

  test('covers a single submission within 20 ms if a reader is waiting for it', () => {
    const world = cluster();
    const channel = world.channelOf(world.leader()!.name);
    for (let at = 0; at < 10; at++) {
      world.world.runFor(1_013);
      submit(world, `lone-${at}`);
      let isCertified = false;
      channel.certification.whenCertified(channel.height - 1, 1_000, (is) => {
        isCertified = is;
      });
      expect(
        world.world.runUntil(() => isCertified, 20),
        `${at}`,
      ).toBe(true);
    }
  });

  test('is created by the remaining majority, and never by a minority', () => {
    const world = cluster();
    const leader = world.leader()!.name;
    const [one, other] = world.nodes.map(({ name }) => name).filter((name) => name !== leader);
    world.kill(one!);
    submit(world, 'a');
    world.world.runFor(500);
    const checkpoint = checkpointOf(world, leader);
    expect([checkpoint.size, signers(world, checkpoint)]).toEqual([2, 2]);
    world.kill(other!);
    world.request(subjects.submit('mychannel'), 'b');
    world.world.runFor(2_000);
    expect(checkpointOf(world, leader).size).toBe(2);
  });

  test('covers only committed blocks', () => {
    const world = cluster();
    submit(world, 'a');
    world.world.runFor(500);
    const leader = world.leader()!.name;
    world.isCut = (from, to) => from !== 'client' && to !== 'client' && from !== to;
    world.request(subjects.submit('mychannel'), 'b');
    world.world.runFor(400);
    const { log, height, certification } = world.channelOf(leader);
    expect([log.newest.state.number, height]).toEqual([2, 2]);
    expect([certification.tree.size, certification.height]).toEqual([2, 2]);
  });

  test('is restored after a restart, with the signatures of the orderers that kept running', () => {
    const world = cluster();
    for (const id of ['a', 'b', 'c']) submit(world, id);
    world.world.runFor(2_000);
    const { name } = world.nodes.find((node) => node.name !== world.leader()!.name)!;
    world.kill(name);
    world.world.runFor(500);
    world.start(name);
    expect(world.call(subjects.fetchFrom('mychannel', name), 'checkpoint').json).toMatchObject({
      error: { code: 'NOT_CERTIFIED', retryable: true },
    });
    world.world.runFor(2_000);
    const checkpoint = checkpointOf(world, name);
    expect([checkpoint.size, signers(world, checkpoint)]).toEqual([4, 3]);
  });

  test('keeps up under constant load, even after all followers were restarted', () => {
    const world = cluster();
    const leader = world.leader()!.name;
    const followers = world.nodes.map(({ name }) => name).filter((name) => name !== leader);
    let submitted = 0;
    const submitForMs = (ms: number) => {
      for (let at = 0; at < ms; at += 2) {
        submitted += 1;
        world.request(subjects.submit('mychannel'), 'steady', { 'Nats-Msg-Id': `${submitted}` });
        world.world.runFor(2);
      }
    };
    for (const name of followers) {
      world.kill(name);
      submitForMs(200);
      world.start(name);
      submitForMs(500);
    }
    for (const name of [leader, ...followers]) {
      const { certification, height } = world.channelOf(name);
      expect(height).toBeGreaterThan(300);
      expect(height - certification.height, name).toBeLessThan(100);
    }
  });

  test('is signed again once a minute on an idle channel, with no other signature traffic', () => {
    const world = cluster();
    submit(world, 'a');
    world.world.runFor(5_000);
    const timeOf = () => {
      const { cosigners } = orThrow(trustGenesis(nodeCrypto, genesisOf(world).bytes));
      const checkpoint = checkpointOf(world, 'orderer1');
      return orThrow(cosignaturesOf(nodeCrypto, checkpoint, cosigners)).map(({ timeS }) => timeS);
    };
    const before = timeOf();
    const heads = () =>
      world.nodes
        .flatMap(({ orderer }) => orderer!.traffic.counts)
        .filter(({ kind, direction }) => kind === 'heads' && direction === 'out')
        .reduce((sum, { frames }) => sum + frames, 0);
    const sent = heads();
    world.world.runFor(180_000);
    expect(heads() - sent).toBe(3 * 3 * 2);
    const ages = timeOf().map((timeS, at) => timeS - before[at]!);
    for (const age of ages) expect(age).toBeGreaterThan(119);
  });
});

describe('a reader', () => {
  test('can link two checkpoints, and prove a block and a transaction against a checkpoint', () => {
    const world = cluster();
    submit(world, 'a');
    world.world.runFor(300);
    const old = checkpointOf(world, 'orderer1');
    for (const id of ['b', 'c', 'd']) submit(world, id);
    world.world.runFor(300);
    const { consistency, checkpoint } = orThrow(parseUpdate(textOf(world, `update ${old.size}`)));
    const sizes = { oldSize: old.size, newSize: checkpoint.size };
    const roots = { oldRoot: old.root, newRoot: checkpoint.root, proof: consistency };
    expect(checkpoint.size).toBe(5);
    expect(verifyConsistency(nodeCrypto, { ...sizes, ...roots })).toBe(true);
    const options = { crypto: nodeCrypto, genesis: genesisOf(world).bytes };
    expect(orThrow(checkProof(textOf(world, 'proof 3 0'), options))).toMatchObject({
      id: 'c',
      block: 3,
      index: 0,
      height: 5,
      voters: [{ name: 'cairn/orderer1' }, { name: 'cairn/orderer2' }, { name: 'cairn/orderer3' }],
    });
    const kindOf = (request: string) =>
      orThrow(parseProof(nodeCrypto, textOf(world, request))).content.kind;
    expect([kindOf('proof 0'), kindOf('proof 2')]).toEqual(['config', 'header']);
  });

  test('gets tiles for the existing blocks', () => {
    const world = cluster();
    for (const id of ['a', 'b', 'c']) submit(world, id);
    world.awaitHeight(4);
    const hashes = world.blocksOf('orderer1').map(({ hash }) => hash);
    const bytesOf = (request: string) =>
      world.call(subjects.fetch('mychannel'), request).message!.payload;
    const leaves = hashes.map((hash) => blockLeaf(nodeCrypto, hash));
    expect(bytesOf('tile/0/000.p/4')).toEqual(concatBytes(...leaves));
    expect(bytesOf('tile/0/000.p/2')).toEqual(concatBytes(...leaves.slice(0, 2)));
    const entries = hashes.flatMap((hash) => [Uint8Array.of(0, 32), hash]);
    expect(bytesOf('tile/entries/000.p/4')).toEqual(concatBytes(...entries));
    for (const [request, code] of [
      ['tile/0/000.p/5', 'BLOCK_NOT_FOUND'],
      ['tile/0/000', 'BLOCK_NOT_FOUND'],
      ['tile/1/000.p/1', 'BLOCK_NOT_FOUND'],
      ['tile/0/0', 'BAD_NUMBER'],
      ['tile/9/000', 'BAD_NUMBER'],
      ['update 01', 'BAD_NUMBER'],
      ['update 1 2', 'BAD_NUMBER'],
      ['proof', 'BAD_NUMBER'],
      ['proof 1 1', 'BAD_NUMBER'],
      ['proof 99', 'BLOCK_NOT_FOUND'],
      ['handover newest', 'BAD_NUMBER'],
      ['update 99', 'NOT_CERTIFIED'],
    ] as const) {
      expect(world.call(subjects.fetch('mychannel'), request).json, request).toMatchObject({
        error: { code },
      });
    }
  });

  test("that requests the next block's proof waits until a majority has signed it", () => {
    const world = cluster();
    const proof = world.request(subjects.fetch('mychannel'), 'proof 1 0', {
      'Cairn-Wait-Ms': '5000',
    });
    world.world.runFor(1_000);
    expect(proof.done).toBe(false);
    submit(world, 'a');
    expect(world.world.runUntil(() => proof.done, 200)).toBe(true);
    const options = { crypto: nodeCrypto, genesis: genesisOf(world).bytes };
    const text = utf8Decode(proof.message!.payload)!;
    expect(orThrow(checkProof(text, options)).id).toBe('a');
  });
});
