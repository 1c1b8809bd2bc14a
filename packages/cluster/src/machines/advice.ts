/**
 * Words the advice of code that several commands share. A command passes false for a flag that it
 * accepts but was not given, and undefined for a flag that only `cairn deploy` accepts.
 */

export const adviseFlag = (flag: string, value: boolean | undefined): string =>
  value === undefined ? `run "cairn deploy ${flag}"` : `add ${flag}`;

/** Removes the sentences that mention a flag from the message of another command. */
export const withoutAdviceOn = (flag: string, message: string): string =>
  message
    .split(/(?<=\.) /)
    .filter((sentence) => !sentence.includes(flag))
    .join(' ');
