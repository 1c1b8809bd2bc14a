/**
 * Tests an orderer that starts with another orderer's data directory. See also
 * removed-orderer.long.test.ts.
 */
import { expect, test } from 'vitest';
import { MemoryCluster } from '../support/memory-cluster.ts';

test('an orderer does not start if its key does not match the data directory', () => {
  const cluster = new MemoryCluster({ seed: 76, orderers: 4 });
  cluster.start();
  cluster.awaitLeader();
  cluster.kill('orderer4');
  cluster.node('orderer4').signer = cluster.node('orderer3').signer;
  expect(() => cluster.start('orderer4')).toThrow(
    expect.objectContaining({
      code: 'BAD_CONFIGURATION',
      message: expect.stringContaining('give it its own name, seed and directory'),
    }),
  );
});

test('an orderer that block 0 does not list starts the channel and waits to be added', () => {
  const cluster = new MemoryCluster({ seed: 75, orderers: 4 });
  const three = new MemoryCluster({ seed: 75, orderers: 3 });
  (cluster.genesis as Map<string, unknown>).set('mychannel', three.genesis.get('mychannel'));
  cluster.start();
  cluster.awaitLeader();
  const { height, membership } = cluster.channelOf('orderer4');
  const { isMember, isNamed } = membership;
  expect({ height, isMember, isNamed }).toEqual({ height: 1, isMember: false, isNamed: false });
});
