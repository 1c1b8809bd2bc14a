import { PassThrough } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import { stripVTControlCharacters } from 'node:util';
import { anyCharacter } from '@cairn/test/support/any-character';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { columns } from '../../src/terminal/present.ts';
import { paint, terminalOn } from '../../src/terminal/terminal.ts';

function terminal(environment: Record<string, string> = {}) {
  const written = { out: '', error: '' };
  const sink = (key: 'out' | 'error') => ({
    isTTY: true,
    columns: 80,
    write: (text: string | Uint8Array) => {
      written[key] += text;
      return true;
    },
  });
  const env = { TERM: 'xterm', ...environment };
  return {
    written,
    ...terminalOn({ stdout: sink('out'), stderr: sink('error'), env }),
  };
}

test("keeps the command's own colors", () => {
  const { written, print } = terminal();
  print(`${paint('green', '✓')} done`);
  expect(written.out).toBe('\u001b[32m✓\u001b[39m done\n');
});

test('escapes control characters from other sources', () => {
  const { written, print, note } = terminal();
  const hostile = '\u001b[2J\u001b[31mno\u001b]0;title\u0007\r\b\u009b1A';
  const shown = '\\u001b[2J\\u001b[31mno\\u001b]0;title\\u0007\\u000d\\u0008\\u009b1A';
  print(hostile);
  print(paint('dim', hostile));
  note(hostile);
  expect(written.out).toBe(`${shown}\n\u001b[2m${shown}\u001b[22m\n`);
  expect(written.error).toBe(`${shown}\n`);
});

test('JSON keeps its meaning when it is printed', () => {
  const value = { message: 'a\u009b31mb \u202ec\u2028 ✓ d\n' };
  const { written, print } = terminal();
  print(JSON.stringify(value));
  expect(written.out).not.toMatch(/[\u0080-\u009f\u202e\u2028]/);
  expect(JSON.parse(written.out)).toEqual(value);
});

test('no text can send a control character to the terminal', async () => {
  const units = fc.constantFrom('\u001b', '[', ';', 'm', '1', '31', '\u009b', '\u0007', 'x', '\n');
  const text = fc.oneof(
    fc.string({ unit: anyCharacter }),
    fc.array(units).map((all) => all.join('')),
  );
  await fc.assert(
    fc.property(text, (any) => {
      const { written, print } = terminal();
      print(any);
      expect(written.out.replace(/[\t\n]/g, '')).not.toMatch(/\p{Cc}/u);
    }),
  );
});

test('colored cells do not shift table columns', () => {
  const { written, print } = terminal();
  print(
    columns([
      [paint('bold', 'a'), 'x'],
      ['long', paint('red', 'y')],
    ]),
  );
  expect(stripVTControlCharacters(written.out)).toBe('a     x\nlong  y\n');
});

test.each(['print', 'note'] as const)('drain waits for a slow reader of %s', async (method) => {
  const stream = Object.assign(new PassThrough({ highWaterMark: 4 }), {
    isTTY: false,
    columns: 80,
  });
  const slow = terminalOn({ stdout: stream, stderr: stream, env: {} });
  slow[method]('more than the stream buffers');
  const interruption = new AbortController();
  const interrupted = slow.drain(interruption.signal);
  const drained = slow.drain(new AbortController().signal).then(() => 'drained');
  expect(await Promise.race([drained, setImmediate('waiting')])).toBe('waiting');
  interruption.abort();
  await expect(interrupted).rejects.toMatchObject({ exitCode: 130 });
  stream.resume();
  expect(await drained).toBe('drained');
});
