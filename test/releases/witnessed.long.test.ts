/** Auditors who still use release 0.7 can verify proofs that outside witnesses cosigned. */
import { pathToFileURL } from 'node:url';
import type * as cli from '@cairn/cli';
import { expect, test } from 'vitest';
import { recordingTerminal } from '../support/session.ts';
import { witnessed, witnessedPath } from '../support/witnessed.ts';
import { releasedCode } from './released-code.ts';

const keys = [...witnessed.policy.matchAll(/^witness \S+ (\S+)/gm)].map(([, key]) => key!);

test('the CLI of 0.7 accepts a witnessed proof, and rejects a policy', async ({ skip }) => {
  const file = await releasedCode('0.7.0', 'cli', skip);
  const { run }: typeof cli = await import(pathToFileURL(file).href);
  const verify = (...words: string[]) =>
    run(
      [
        ...['verify', '--proof', witnessedPath('payment.tlog-proof'), ...words],
        ...['--genesis', witnessedPath('mychannel.genesis'), '--dir', witnessedPath('none')],
      ],
      { terminal: recordingTerminal({}).terminal, signal: new AbortController().signal },
    );
  expect(await verify()).toBe(0);
  expect(await verify('--witnesses', keys.join())).toBe(0);
  expect(await verify('--policy', witnessedPath('outside.policy'))).toBe(2);
}, 120_000);
