/**
 * An orderer asks the leader to add a node for its data directory. No such request may stop the
 * leader.
 */
import {
  type BlockNumber,
  encodeKey,
  genesisBlock,
  initialConfig,
  nodeSigningBytes,
  parseChannelName,
  parseOrdererName,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { expect, test } from 'vitest';
import type { ChainLog } from '../../src/blocks/chain-log.ts';
import { JoiningNodes } from '../../src/membership/join-requests.ts';
import type { ChannelRecord } from '../../src/state/channel-record.ts';
import type { PeerActivity } from '../../src/state/peer-activity.ts';

const signers = [1, 2, 3].map((seed) => nodeCrypto.createSigner(new Uint8Array(32).fill(seed)));
const config = initialConfig(
  {
    channel: parseChannelName('mychannel'),
    createdMs: 1_795_000_000_000,
    members: signers.map((signer, at) => ({
      name: parseOrdererName(`orderer${at + 1}`),
      key: encodeKey(signer.publicKey),
      role: 'voter',
    })),
  },
  (name) => 100 + Number(name.at(-1)),
);

/** Simulates a silent `orderer3` that requests a node for this directory. */
function requestedFrom(directory: number) {
  const { hash: channelId } = genesisBlock(config, nodeCrypto);
  const log = { configAt: { config, number: 0 as BlockNumber, settledBy: channelId } } as ChainLog;
  const peers = { isActive: () => false } as Partial<PeerActivity> as PeerActivity;
  const channel = { channelId, crypto: nodeCrypto, log, peers } as Partial<ChannelRecord>;
  const joining = new JoiningNodes(channel as ChannelRecord);
  const signature = signers[2]!.sign(nodeSigningBytes(channelId, { replaced: 3, directory }));
  joining.received('orderer3', { directory, replaced: 3, signature });
  return joining.next();
}

test('an orderer that has lost its disk is added as a new Raft node with its new data directory', () => {
  expect(requestedFrom(204)?.config.nodes.at(-1)).toMatchObject({
    id: 4,
    directory: 204,
    votes: false,
  });
});

test.each([
  ['of another orderer', 101],
  ['that it has already', 103],
  ['that no directory can have', 0],
])('a directory %s does not become a node, and the leader continues', (_, directory) => {
  expect(requestedFrom(directory)).toBeNull();
});
