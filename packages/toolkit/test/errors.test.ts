import { cairnError } from '@cairn/transport';
import { describe, expect, test } from 'vitest';
import { CommandError, describeFailure } from '../src/errors.ts';

describe('a failure', () => {
  test('of a command keeps its code, message and exit code', () => {
    expect(describeFailure(new CommandError('PORT_IN_USE', 4, 'Port 1 is in use.'))).toEqual({
      code: 'PORT_IN_USE',
      exitCode: 4,
      message: 'Port 1 is in use.',
    });
  });

  test.each([
    ['CHANNEL_NOT_FOUND', 3],
    ['NO_LEADER', 4],
    ['OUTCOME_UNKNOWN', 4],
    ['ID_CONFLICT', 1],
    ['VERIFICATION_FAILED', 5],
    ['NO_NATS', 4],
  ] as const)('with the public code %s has exit code %i', (code, exitCode) => {
    expect(describeFailure(cairnError(code)).exitCode).toBe(exitCode);
  });

  test('includes advice only if it has the default message for its error code', () => {
    const { message } = describeFailure(cairnError('ID_CONFLICT'));
    expect(message).toMatch(/Reuse an id only with identical content/);
    const own = describeFailure(cairnError('ID_CONFLICT', { message: 'Choose another.' }));
    expect(own.message).toBe('Choose another.');
  });

  test('for a block beyond the latest includes the height', () => {
    const { message } = describeFailure(cairnError('BLOCK_NOT_FOUND', { height: 17 }));
    expect(message).toContain('Its height is 17.');
  });

  test('that is unexpected is reported as a bug, in one line and without its stack', () => {
    const { message, exitCode } = describeFailure(new TypeError('x is not a function\nat y'));
    expect(message).toBe('internal error, please report it: x is not a function.');
    expect(exitCode).toBe(1);
    expect(describeFailure('a text').message).toContain('a text');
  });
});
