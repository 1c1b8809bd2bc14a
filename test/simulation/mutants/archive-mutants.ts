/** Pruning bugs: deleting blocks too early, or trusting an archive without verification. */
import type { Mutant } from './mutant.ts';

const PRUNER = 'packages/orderer/src/maintenance/pruning/channel-pruner.ts';

export const archiveMutants: readonly Mutant[] = [
  {
    name: 'pruned without reading back',
    does: 'blocks are pruned without being read back from any archive',
    file: PRUNER,
    find: 'let bytes = 0;\n    for (const copy of this.#copies) {',
    replace: 'let bytes = 0;\n    for (const copy of this.#copies.slice(0, 0)) {',
    expects: ['I-28'],
    profile: 'archives',
  },
  {
    name: 'one archive is enough',
    does: 'blocks are pruned although only the first archive was read back',
    file: PRUNER,
    find: 'bytes = read;',
    replace: 'bytes = read;\n      break;',
    expects: ['I-28'],
    profile: 'archives',
  },
  {
    name: 'archived bytes not verified',
    does: 'a pruned block is served from an archive without verification',
    file: 'packages/orderer/src/blocks/channel-blocks.ts',
    find: 'return hash !== null && !(block instanceof LedgerError) && this.isIntact(block, hash);',
    replace:
      'return hash !== null || (!(block instanceof LedgerError) && this.isIntact(block, hash!));',
    expects: ['promise 3', 'I-17', 'I-28'],
    profile: 'archives',
    scenario: 'modified archive',
  },
];
