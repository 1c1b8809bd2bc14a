import { CairnError } from '@cairn/client';
import { expect, test } from 'vitest';
import { type RunOptions, runPostgres } from '../src/run.ts';

const errorOf = (code: CairnError['code'], retryable: boolean) =>
  new CairnError({ status: retryable ? 503 : 500, error: { code, message: 'Failed.', retryable } });

test('a fatal error reports that the check for lost blocks timed out', async () => {
  const channel = {
    info: async () => ({}),
    configuration: async () => ({ config: { batch: { maxTransactionBytes: 1_000 } } }),
    height: () => Promise.reject(errorOf('NO_ANSWER', true)),
  };
  // The query is the first step of the loop, so it stands in for a copy that fails.
  const query = async (text: string) => {
    if (text !== 'SELECT') throw errorOf('VERIFICATION_FAILED', false);
  };
  const options = { channel, database: { query }, signal: new AbortController().signal };
  await expect(runPostgres(options as unknown as RunOptions)).rejects.toMatchObject({
    code: 'VERIFICATION_FAILED',
    message: expect.stringContaining('Restart the connector to repeat the check'),
  });
});
