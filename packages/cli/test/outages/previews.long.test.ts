/** A preview or a rejected command changes nothing on any orderer, or in the cluster directory. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { exitCodes } from '@cairn/platform';
import { describe, expect, test } from 'vitest';
import { changes, describeOrderers, variants } from './changes.ts';
import type { Row } from './commands.ts';
import { Deployment } from './deployment.ts';
import { enterState, type StateName, states } from './states.ts';

function takeSnapshot(it: Deployment) {
  const files = ['channels', 'keys', 'orderers'].flatMap((name) =>
    readdirSync(it.path('acme', name)).map((file) => join(name, file)),
  );
  return {
    orderers: describeOrderers(it),
    config: it.config,
    height: it.copies[0]!.height,
    files: files.map((file) => [file, readFileSync(it.path('acme', file), 'latin1')]),
  };
}

/** Returns the previews of a command, and the forms of it that must be rejected. */
function listHarmlessForms({ line }: Row) {
  const isDirect = /transfer-leader|channel join/.test(line);
  const hasPreview = !isDirect && !line.includes('rotate-key');
  const signs = !isDirect && !/withdraw|leave|apply/.test(line);
  return {
    previews: [
      ...(hasPreview ? [`${line} --dry-run`] : []),
      ...(hasPreview && signs && !line.includes('--all') ? [`${line} --out @preview.yaml`] : []),
    ],
    rejected: [
      // `edit` would save its change in the working directory, and a return needs no signature.
      ...(signs && !/edit|add \{first\}/.test(line) ? [`${line} --sign-with @stranger.nk`] : []),
      ...(line.includes(' --yes') ? [line.replace(' --yes', '')] : []),
      ...(line.includes('transfer-leader') ? [line.replace('{second}', '{outsider}')] : []),
    ],
  };
}

async function expectNoChange(state: StateName, group: readonly Row[]): Promise<void> {
  const { layout = 'oneOwner', prepare } = group[0]!;
  const it = await Deployment.start(states[state].layout ?? layout);
  await enterState(it, state, prepare);
  it.write('stranger.nk', readFileSync(it.directory().signingSeed(it.names.spare), 'utf8'));
  const before = takeSnapshot(it);
  for (const row of group) {
    const { previews, rejected } = listHarmlessForms(row);
    expect(previews.length + rejected.length).toBeGreaterThan(0);
    for (const line of [...previews, ...rejected]) {
      const { exitCode, text } = await it.run(line, 'acme', row.environment);
      const context = `${line}: ${text}`;
      expect(text, line).not.toMatch(/does not support|unknown option/i);
      if (rejected.includes(line)) expect(exitCode, context).not.toBe(exitCodes.done);
      else if (!row.mayFail?.includes(state)) expect(exitCode, context).toBe(exitCodes.done);
      it.wait(500);
      expect(takeSnapshot(it), context).toEqual(before);
    }
  }
}

const needsSetup = ({ prepare, layout }: Row) => prepare !== undefined || layout !== undefined;

describe.each(Object.keys(states) as StateName[])('%s:', { timeout: 240_000 }, (state) => {
  const cases = state === 'healthy' ? [...changes, ...variants] : changes;
  const plain = cases.map(([, row]) => row).filter((row) => !needsSetup(row));

  test('the commands that need no setup', () => expectNoChange(state, plain));
  test.each(cases.filter(([, row]) => needsSetup(row)))('%s', (_, row) =>
    expectNoChange(state, [row]),
  );
});
