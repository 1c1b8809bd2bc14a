/** Reports the faults that an audit has found. */

import { verificationFailed } from '@cairn/toolkit';
import { summarizeErrors } from '../terminal/present.ts';

export interface Fault {
  /** The block, or null if the fault is not specific to one. */
  readonly number: number | null;
  readonly message: string;
}

/**
 * Combines faults into one error. `whereOf` describes the location of a fault, such as a member or
 * directory.
 */
export function failureOf<F extends Fault>(faults: readonly F[], whereOf: (fault: F) => string) {
  const sentences = faults.map((fault) => {
    const { number, message } = fault;
    const block = number === null ? '' : `Block ${number} of `;
    return `${block}${whereOf(fault)} is bad: ${message.replace(/\.$/, '')}.`;
  });
  return verificationFailed(summarizeErrors(sentences));
}
