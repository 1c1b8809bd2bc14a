/** Witness bugs. The simulator has no witnesses, so `witness.long.test.ts` detects these. */
import type { Mutant } from './mutant.ts';

export const witnessMutants: readonly Mutant[] = [
  {
    name: 'answers before its file is synced',
    does: 'a witness serves a signature that it would lose in a power failure',
    file: 'packages/integrations/witness/src/witnessed-channel.ts',
    find: `writeFile(this.#stateFile, text);
    this.#stateText = text;
    this.#signed = { checkpoint: orThrow(parseCheckpoint(note)), own };`,
    replace: `this.#signed = { checkpoint: orThrow(parseCheckpoint(note)), own };
    writeFile(this.#stateFile, text);
    this.#stateText = text;`,
    expects: ['test'],
  },
];
