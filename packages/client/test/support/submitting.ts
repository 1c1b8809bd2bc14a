/** Helpers for submitting: an outcome as a value, and a script that accepts everything. */
import type { CairnError } from '@cairn/transport';
import type { SubmitOptions } from '../../src/index.ts';
import { CHANNEL } from './sample-channel.ts';
import { receiptOf, type Stage } from './scripted-orderer.ts';

export const accept = ({ ids }: { ids: readonly string[] }) => ids.map((id) => receiptOf(id));

/**
 * Captures a submission's outcome as a value, so that a test can advance time before checking it.
 */
export function submit({ client }: Stage, options: SubmitOptions = {}, payload = 'hello') {
  const outcome: { receipt?: object; error?: CairnError; atMs?: number } = {};
  client
    .channel(CHANNEL)
    .submit(payload, options)
    .then(
      (receipt) => Object.assign(outcome, { receipt }),
      (error) => Object.assign(outcome, { error }),
    );
  return outcome;
}
