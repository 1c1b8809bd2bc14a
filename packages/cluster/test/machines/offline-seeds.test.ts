import { expect, test } from 'vitest';
import { chooseVoter } from '../../src/machines/offline-seeds.ts';

const channelOf = (...names: string[]) => ({ voters: names.map((name) => ({ name })) });

test('one seed is chosen for channels whose voters overlap', () => {
  const channels = [channelOf('a', 'c', 'b'), channelOf('d', 'c', 'b')];
  expect(channels.map(({ voters }) => chooseVoter(voters, channels)?.name)).toEqual(['b', 'b']);
});
