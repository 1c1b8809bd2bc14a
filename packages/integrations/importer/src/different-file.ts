/**
 * Detects a file that shares a few records with an earlier import but is not a newer version of it.
 * For example, two monthly bank statements can contain the same rent payment.
 *
 * The importer normally submits only the records that the ledger does not have, which would
 * silently drop the second rent payment. To tell the two cases apart, it counts the records that
 * earlier imports wrote to the same blocks as the shared records. A newer version of a file still
 * contains most of those records, and a different file does not.
 */
import { formatNumber, usageError } from '@cairn/toolkit';
import { parseContentId } from './import-ids.ts';
import type { ImportPlan } from './import-plan.ts';
import type { LineInput } from './line-input.ts';

/** A file that was only appended to starts with at least this many known records. */
const KNOWN_LEADING_RECORDS_MIN = 3;

/**
 * Throws a usage error if the input shares records with an earlier import, but appears to be a
 * different file.
 */
export async function rejectDifferentFile(plan: ImportPlan, input: LineInput): Promise<void> {
  const neighbors = [...plan.importedIn.values()].reduce((sum, count) => sum + count, 0);
  let total = 0;
  let known = 0;
  let firstLine = 0;
  let isPrefix = true;
  for await (const { id, number, action } of neighbors === 0 ? [] : plan.steps()) {
    if (parseContentId(id) === null) continue;
    total++;
    if (action === 'submit') continue;
    known++;
    if (2 * known >= neighbors) return;
    firstLine ||= number;
    isPrefix &&= known === total;
  }
  if (known === 0 || 2 * known >= total || (isPrefix && known >= KNOWN_LEADING_RECORDS_MIN)) return;
  throw usageError(
    `The ledger already has ${formatNumber(known)} of the ${formatNumber(input.recordCount)} records of ${input.name} (see line ${firstLine}), but they were submitted with records that this file does not have. Nothing was submitted. If this is a separate file, submit all its records with a new --id-prefix. If it is a newer version of an earlier file, add --newer-version to submit only the new records.`,
  );
}
