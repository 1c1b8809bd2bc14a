import { describe, expect, test } from 'vitest';
import {
  countSigners,
  decodeKey,
  encodeKey,
  initialConfig,
  isCertified,
  nobleCrypto,
  orThrow,
  parseChannelName,
  parseOrdererName,
} from '../../src/index.ts';

const keyOf = (seed: number): string =>
  encodeKey(nobleCrypto.createSigner(new Uint8Array(32).fill(seed)).publicKey);

const config = initialConfig(
  {
    channel: parseChannelName('orders'),
    createdMs: 1_700_000_000_000,
    members: [1, 2, 3].map((at) => ({
      name: parseOrdererName(`orderer${at}`),
      key: keyOf(at),
      role: 'voter' as const,
    })),
  },
  (name) => Number(name.at(-1)),
);

const by = (...seeds: readonly number[]) =>
  seeds.map((seed) => ({ publicKey: orThrow(decodeKey(keyOf(seed))) }));

describe('a majority', () => {
  test('counts each key once, even if several nodes share it or it signs twice', () => {
    const shared = config.nodes.map((node) => (node.id === 2 ? { ...node, key: keyOf(1) } : node));
    expect(countSigners(shared, by(1, 1))).toBe(1);
    expect(isCertified({ ...config, nodes: shared }, by(1, 1))).toBe(false);
    expect(isCertified({ ...config, nodes: shared }, by(1, 3))).toBe(true);
    expect(isCertified(config, by(1, 1))).toBe(false);
    expect(isCertified(config, by(1, 2))).toBe(true);
  });

  test('also requires the outgoing voters during a membership change', () => {
    const nodes = config.nodes.map((node) => ({ ...node, votes: node.id !== 1 }));
    const joint = { ...config, nodes, outgoing: [1, 2, 3] };
    expect(isCertified(joint, by(2, 3))).toBe(true);
    const alone = { ...joint, nodes: nodes.map((node) => ({ ...node, votes: node.id === 3 })) };
    expect(isCertified(alone, by(3))).toBe(false);
    expect(isCertified(alone, by(1, 2))).toBe(false);
    expect(isCertified(alone, by(1, 3))).toBe(true);
  });
});
