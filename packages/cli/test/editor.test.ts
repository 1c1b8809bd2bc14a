import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '@cairn/test/support/folder';
import { recordingTerminal } from '@cairn/test/support/session';
import { CommandError } from '@cairn/toolkit';
import { afterEach, expect, test, vi } from 'vitest';
import { editUntilAccepted } from '../src/editor.ts';

afterEach(() => vi.unstubAllEnvs());

const mistake = (message: string) => new CommandError('CHANNEL_FILE_INVALID', 2, message);

/**
 * `steps` holds one shell command for each time the editor opens the file. It stands in for the
 * user's edit.
 */
async function edit(steps: readonly string[], accept: (text: string) => string) {
  const folder = temporaryFolder();
  vi.stubEnv('TMPDIR', folder);
  const editor = join(folder, 'editor');
  const cases = steps.map((step, at) => `${at + 1}) ${step} ;;`).join('\n');
  writeFileSync(
    editor,
    `#!/bin/sh\ncp "$1" ${folder}/shown\necho >> ${folder}/times\ncase $(wc -l < ${folder}/times) in\n${cases}\nesac\n`,
    { mode: 0o700 },
  );
  const { terminal, notes } = recordingTerminal({ EDITOR: editor });
  const session = { terminal, signal: new AbortController().signal };
  const file = { name: 'a.yaml', text: 'size: 1\n', whatToDo: (path: string) => `apply ${path}` };
  const result = await editUntilAccepted(session, file, async (_path, text) => accept(text)).catch(
    (error: Error) => error.message,
  );
  const kept = readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.yaml'))
    .map((path) => join(folder, path));
  return {
    result,
    notes,
    kept: kept.map((path) => readFileSync(path, 'utf8')),
    keptPath: kept[0] ?? '',
    shown: existsSync(join(folder, 'shown')) ? readFileSync(join(folder, 'shown'), 'utf8') : '',
  };
}

const onlyNumbers = (text: string): string => {
  if (/^size: \d+$/m.test(text)) return 'accepted';
  throw mistake('size must be\na number.');
};

test('a mistake reopens the editor, with the edit and the error', async () => {
  const { result, shown, kept } = await edit(
    ['echo "size: ten" > "$1"', 'sed -i.old s/ten/10/ "$1" && rm "$1.old"'],
    onlyNumbers,
  );
  expect(shown).toBe('# Not accepted: size must be a number.\nsize: ten\n');
  expect([result, kept]).toEqual(['accepted', []]);
});

test('an abandoned edit is saved and its path is printed', async () => {
  const { result, kept, keptPath, notes } = await edit(['echo "size: ten" > "$1"'], onlyNumbers);
  expect(result).toBe('size must be\na number.');
  expect(kept).toEqual(['# Not accepted: size must be a number.\nsize: ten\n']);
  expect(notes).toContain(`Your edit is saved in ${keptPath}: correct it, then apply ${keptPath}.`);
});

test('an edit is kept if the cluster does not respond, the editor fails, or the encoding is wrong', async () => {
  const unavailable = () => {
    throw new CommandError('NOT_RUNNING', 4, 'No answer.');
  };
  const change = 'echo "size: 10" > "$1"';
  expect((await edit([change], unavailable)).kept).toEqual(['size: 10\n']);
  expect((await edit([`${change}; exit 1`], onlyNumbers)).kept).toEqual(['size: 10\n']);
  const { result, kept } = await edit([`printf 'size: \\374' > "$1"`], onlyNumbers);
  expect(result).toMatch(/not UTF-8 text: line 1, byte 7/);
  expect(kept).toHaveLength(1);
});

test('a file that was not changed is not kept', async () => {
  expect((await edit(['exit 1'], onlyNumbers)).kept).toEqual([]);
  expect((await edit([': > "$1"'], onlyNumbers)).kept).toEqual([]);
});
