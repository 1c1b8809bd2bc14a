/** Tells a user who interrupts `cairn submit` what is known about a transaction or an atomic batch. */
import type { Receipt } from '@cairn/client';
import { describeFailure, formatList } from '@cairn/toolkit';
import { CairnError } from '@cairn/transport';
import type { Session } from '../../framework/command.ts';
import type { InterruptionReport } from '../../framework/effects.ts';

export const NOT_SENT: InterruptionReport = {
  outcome: 'not-sent',
  message: 'Nothing was submitted.',
};

/** The message lists at most this many ids. `--json` has all of them. */
const IDS_MAX = 10;

function describeReceipts(receipts: readonly Receipt[]): InterruptionReport {
  const ids = receipts.map(({ id }) => id);
  const message = `Block ${receipts[0]!.block} contains ${formatList(ids, IDS_MAX)}, so do not repeat the command.`;
  return { outcome: 'complete', ids, message };
}

/** Runs `submit`. `advise` returns the safe way to repeat a submission with these ids. */
export async function trackSubmission<Receipts extends Receipt | Receipt[]>(
  { effects, signal }: Session,
  submit: () => Promise<Receipts>,
  advise: (ids: readonly string[]) => string,
): Promise<Receipts> {
  effects?.describeWith(() => {
    const ids = effects.submittedIds;
    if (ids.length === 0) return NOT_SENT;
    const message = `The outcome is unknown: ${formatList(ids, IDS_MAX)} may still be committed. ${advise(ids)}`;
    return { outcome: 'unknown', ids, message };
  });
  // Ctrl-C can also arrive after the result, while the connection closes.
  try {
    const receipts = await submit();
    effects?.describeWith(() => describeReceipts([receipts as Receipt | Receipt[]].flat()));
    return receipts;
  } catch (error) {
    if (!signal.aborted && error instanceof CairnError && error.status < 500) {
      const { message } = describeFailure(error);
      effects?.describeWith(() => ({ outcome: 'rejected', message }));
    }
    throw error;
  }
}
