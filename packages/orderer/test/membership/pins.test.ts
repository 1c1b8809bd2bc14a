import { encodeKey } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { describe, expect, test } from 'vitest';
import { checkPins } from '../../src/membership/pins.ts';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';
import { changeTo } from '../support/settings.ts';

describe("a channel that is listed in an orderer's configuration", () => {
  test('causes only a warning after the channel is removed, even if a new channel has the same name', () => {
    const cluster = new MemoryCluster({ seed: 701, orderers: 1 });
    cluster.start();
    const name = cluster.awaitLeader();
    const { orderer } = cluster.node(name);
    const { store, identity } = orderer!;
    const genesis = cluster.genesis.get('mychannel')!.bytes;
    const sentences = () =>
      checkPins([{ name: 'mychannel', genesis }], { store, identity, crypto: nodeCrypto });
    expect(sentences()).toEqual([]);
    changeTo(cluster.channelOf(name), { removed: true });
    cluster.world.runFor(500);
    const leave = subjects.admin(name, 'leave');
    expect(cluster.call(leave, '{"channel":"mychannel"}').json).toMatchObject({ state: 'none' });
    const warning = [expect.stringMatching(/that this orderer has left/)];
    expect(sentences()).toEqual(warning);
    const next = new MemoryCluster({ seed: 701, orderers: 1, batch: { timeoutMs: 7 } });
    cluster.found(name, next.genesis.get('mychannel')!);
    cluster.world.runFor(500);
    expect(sentences()).toEqual(warning);
  });

  test("causes only a warning if the orderer's key was replaced and its data was lost", () => {
    const cluster = new MemoryCluster({ seed: 702, orderers: 1 });
    const [founder, { bytes: genesis }] = [cluster.nodes[0]!, cluster.genesis.get('mychannel')!];
    const other = new MemoryCluster({ seed: 703, orderers: 1, channels: ['other'] });
    other.start();
    const { store, identity } = other.nodes[0]!.orderer!;
    const pins = [{ name: 'mychannel', genesis }];
    const [missing] = checkPins(pins, { store, identity, crypto: nodeCrypto });
    expect(missing).toContain('does not contain it');
    expect(missing).toContain(`with the key ${encodeKey(founder.signer.publicKey)}`);
    expect(missing).toContain('unless the key was replaced');
  });
});
