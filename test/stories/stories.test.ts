import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { describe, expect, test } from 'vitest';
import { shorten } from './elections.ts';
import { runStory } from './run-story.ts';

const folder = fileURLToPath(new URL('.', import.meta.url));
const stories = readdirSync(folder).filter((name) => name.endsWith('.txt'));

describe('the story', () => {
  test.each(stories)('%s matches its transcript', (name) => {
    const written = readFileSync(`${folder}/${name}`, 'utf8');
    const played = runStory(written);
    if (process.env.CAIRN_UPDATE === '1') writeFileSync(`${folder}/${name}`, played);
    else expect(played).toBe(written);
  });
});

describe('an invalid story', () => {
  test('reports an unknown command', () => {
    expect(() => runStory('> prepare 3 orderers\n> fly\n')).toThrow('> fly\nunknown command "fly"');
  });

  test('reports a condition that timed out', () => {
    const story =
      '> prepare 3 orderers\n> start orderer1\n> run for 50 ms\n> run until orderer1 leads\n';
    expect(() => runStory(story)).toThrow('not within 15000 ms: orderer1 leads');
  });

  test('reports a missing first command', () => {
    expect(() => runStory('> kill orderer1\n')).toThrow('a story begins with');
  });
});

test('running a story preserves its prose and commands, and replaces its output', () => {
  const story =
    '# Two lines\n# of prose\n\n> prepare 3 orderers\n  nonsense\n\n> heal the network\n';
  expect(runStory(story)).toBe(story.replace('  nonsense\n', ''));
});

test('the reason for a rejected vote is derived from the logs and the vote in the log line', () => {
  const requested = (own: string, of: string) =>
    shorten(`2 [${own}] rejected MsgVote from 3 [${of}] at term 4`)?.text;
  expect(requested('logterm: 2, index: 5, vote: 0', 'logterm: 2, index: 4')).toBe(
    'rejected MsgVote from 3: its log 2/4 is behind 2/5',
  );
  expect(requested('logterm: 2, index: 5, vote: 1', 'logterm: 3, index: 4')).toBe(
    'rejected MsgVote from 3: voted for 1 in term 4',
  );
  expect(requested('logterm: 2, index: 5, vote: 0', 'logterm: 3, index: 4')).toBe(
    'rejected MsgVote from 3: it is already term 4',
  );
});
