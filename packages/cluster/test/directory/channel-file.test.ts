import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { temporaryFolder } from '@cairn/test/support/folder';
import { describe, expect, test } from 'vitest';
import {
  channelJsonSchema,
  parseChannelFile,
  readChannelFiles,
} from '../../src/directory/channel-file.ts';

const channels = fileURLToPath(new URL('../../../../channels', import.meta.url));

describe('the channel definitions of this repository', () => {
  test('are mychannel and audit, and point editors to their schema', () => {
    expect(readChannelFiles(channels).map(({ channel }) => channel)).toEqual([
      'audit',
      'mychannel',
    ]);
    for (const name of ['audit', 'mychannel']) {
      const text = readFileSync(`${channels}/${name}.yaml`, 'utf8');
      expect(text).toMatch(/^# yaml-language-server: \$schema=\.\/channel\.schema\.json\n/);
    }
  });

  test('have a JSON Schema that matches the zod schema (to update: node packages/cli/dist/write-schemas.js)', () => {
    const committed = JSON.parse(readFileSync(`${channels}/channel.schema.json`, 'utf8'));
    expect(committed).toEqual(JSON.parse(JSON.stringify(channelJsonSchema())));
  });
});

describe('a channel definition', () => {
  test.each([
    [
      'description: Shop #1',
      /line 2: YAML treats " #" as the start of a comment\. Quote the value/,
    ],
    ['description: #1 of all shops', /"description" is empty: set a value \(quoted if/],
    ['description:', /"description" is empty/],
    ['batch: {preferredBytes: 512.000}', /line 2: 512\.000 can mean 512 or 512000\. Write/],
    ['batch: {timeoutMs: "2.000"}', /"batch\.timeoutMs" must be a/],
    ['description: 2026', /"description" must be text: put it in quotes/],
  ])(
    'with "%s" is rejected, because block 0 would permanently store a value other than the one written',
    (line, cause) => {
      expect(() => parseChannelFile('a.yaml', `channel: a\n${line}\n`)).toThrow(cause);
    },
  );

  test.each(['101', '1e3', '0x10'])(
    'with the name %s is rejected for its name, whether or not it is quoted',
    (name) => {
      const rule = /"channel" must be lower-case letters, digits and "-", beginning with a letter/;
      expect(() => parseChannelFile('a.yaml', `channel: ${name}`)).toThrow(rule);
      expect(() => parseChannelFile('a.yaml', `channel: "${name}"`)).toThrow(rule);
    },
  );

  test('may have comments after its values', () => {
    const text =
      'channel: a # the first\ndescription: "Shop #1" #quoted\nbatch:\n  timeoutMs: 20 #ms\n';
    expect(parseChannelFile('a.yaml', text)).toMatchObject({ description: 'Shop #1' });
  });

  test('needs only its name', () => {
    expect(parseChannelFile('a.yaml', 'channel: a')).toMatchObject({
      channel: 'a',
      members: 'all',
      batch: { maxTransactions: 2000, preferredBytes: 524288, timeoutMs: 100 },
      raft: { tickMs: 100, electionTicks: 10, heartbeatTicks: 2 },
    });
  });

  test.each([
    ['channel: [', /a\.yaml is not YAML/],
    ['# only a comment', /a\.yaml is empty\.$/],
    ['description: a', /"channel" is missing/],
    ['- channel: a', /a\.yaml: the file is not a YAML map\.$/],
    ['channel: b', /file name must match the channel name/],
    ['channel: a\nbatches: {}', /unknown key "batches"/],
    ['channel: a\nbatch: { maxTransactions: 0 }', /"batch\.maxTransactions"/],
    ['channel: a\nmembers: []', /"members"/],
    ['channel: a\nmembers: orderer1, orderer2', /list such as \[orderer1/],
    ['channel: submit', /reserved/],
  ])('is rejected with a short message (%#)', (text, sentence) => {
    expect(() => parseChannelFile('a.yaml', text)).toThrow(sentence);
  });

  test('cannot be read from a directory that is missing or has no definitions', () => {
    expect(() => readChannelFiles('/nonexistent')).toThrow(/does not exist/);
    expect(() => readChannelFiles(temporaryFolder())).toThrow(/contains no channel definitions/);
  });
});
