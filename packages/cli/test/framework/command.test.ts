import { recordingTerminal } from '@cairn/test/support/session';
import { describe, expect, test } from 'vitest';
import { z } from 'zod';
import { defineCommand, readOptionText, valuesOf } from '../../src/framework/command.ts';
import { option, setting, text, wholeNumber } from '../../src/framework/options.ts';

const command = defineCommand({
  name: 'sample',
  summary: 'A sample',
  examples: {},
  schema: z.object({
    thing: option(z.string(), 'A thing', { positional: true }),
    queueBytesMax: setting(wholeNumber(1).default(7), 'A size'),
    loud: setting(z.boolean().default(false), 'A switch', { alias: 'l' }),
    server: text('An address', { variables: ['FIRST', 'SECOND'] }),
  }),
  run: async (json) => ({ json }),
});

const { terminal } = recordingTerminal();
const session = { terminal, signal: new AbortController().signal };

describe('the options of a command', () => {
  test('come from its schema: flags, kinds and variables', () => {
    const [thing, queue, loud, server] = command.options;
    expect(thing).toMatchObject({ key: 'thing', positional: true, variables: [] });
    expect(queue).toMatchObject({
      flag: 'queue-bytes-max',
      kind: 'number',
      variables: ['CAIRN_QUEUE_BYTES_MAX'],
    });
    expect(loud).toMatchObject({ kind: 'boolean', alias: 'l' });
    expect(server?.variables).toEqual(['FIRST', 'SECOND']);
  });

  test('are read from the first of their environment variables that is not empty', () => {
    expect(valuesOf(command.options, {}, { FIRST: '', SECOND: 'b' })).toEqual({ server: 'b' });
    expect(valuesOf(command.options, {}, { FIRST: 'a', SECOND: 'b' })).toEqual({ server: 'a' });
    expect(valuesOf(command.options, { server: 'typed' }, { FIRST: 'a' })).toEqual({
      server: 'typed',
    });
  });

  test('are converted to numbers and booleans, with defaults', async () => {
    const values = valuesOf(command.options, { thing: '7' }, { CAIRN_LOUD: 'yes' });
    expect(await command.execute(values, session)).toEqual({
      json: { thing: '7', queueBytesMax: 7, loud: true },
    });
  });

  test('are identified by their flag in error messages', () => {
    expect(() => command.execute({ queueBytesMax: 0 }, session)).toThrow(
      '<thing> is missing; --queue-bytes-max must be at least 1. See "cairn sample --help".',
    );
  });
});

test.each([
  ['1', true],
  ['TRUE', true],
  ['on', true],
  ['0', false],
  ['no', false],
  ['perhaps', 'perhaps'],
])('reads the boolean %s as %s', (text, value) => {
  expect(readOptionText('boolean', text)).toBe(value);
});

test.each([
  ['12', 12],
  ['-3', -3],
  ['1e3', '1e3'],
  ['0x10', '0x10'],
  ['', ''],
])('reads the number %s as %s', (text, value) => {
  expect(readOptionText('number', text)).toBe(value);
});
