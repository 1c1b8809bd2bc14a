/**
 * Bugs of a witness, which no run of the simulator has: `witness.test.ts` hunts them.
 */
import type { Mutant } from './mutant.ts';

export const witnessMutants: readonly Mutant[] = [
  {
    name: 'answers before its file is synced',
    bug: 'certificates',
    does: 'a witness serves a signature that a power cut makes it forget',
    file: 'packages/witness/src/witnessed-channel.ts',
    find: `writeFile(this.#stateFile, text);
    this.#stateText = text;
    this.#signed = { checkpoint: orThrow(parseCheckpoint(note)), own };`,
    replace: `this.#signed = { checkpoint: orThrow(parseCheckpoint(note)), own };
    writeFile(this.#stateFile, text);
    this.#stateText = text;`,
    expects: ['test'],
  },
];
