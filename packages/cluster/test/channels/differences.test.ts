import { type ChannelSettings, defaultBatch, defaultRaft, type Policies } from '@cairn/ledger';
import { expect, test } from 'vitest';
import { differencesOf } from '../../src/channels/differences.ts';

const settings = (policies: Policies) =>
  ({
    channel: 'trade',
    members: [],
    batch: defaultBatch,
    raft: defaultRaft,
    policies,
  }) as unknown as ChannelSettings;
const between = (before: Policies, after: Policies) =>
  differencesOf(settings(before), settings(after));

test('a changed list shows one line for each added or removed key, whatever their order', () => {
  const writers = (...keys: string[]) => ({ writers: { keys } });
  expect(between(writers('A', 'B', 'C'), writers('D', 'C', 'A'))).toEqual([
    'policies.writers.keys: removed B',
    'policies.writers.keys: added D',
  ]);
  expect(between(writers('A', 'B'), writers('B', 'A'))).toEqual([]);
});

test('a policy that appears or disappears has its own line, after its keys', () => {
  expect(
    between({ writers: { keys: ['A', 'B'] } }, { admins: { keys: ['A'], required: 1 } }),
  ).toEqual([
    'policies.admins.keys: added A',
    'policies.writers.keys: removed A',
    'policies.writers.keys: removed B',
    'policies.admins: none (any administrator of the cluster can change the channel) -> only 1 key',
    'policies.writers: only 2 keys -> none (any client can submit)',
    'policies.admins.required: none -> 1',
  ]);
});
