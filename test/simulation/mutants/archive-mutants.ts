/**
 * Bugs of old blocks that leave the disks: deleted too soon, or believed because an archive says so.
 */
import type { Mutant } from './mutant.ts';

const CUTS = 'packages/orderer/src/archive/pruning/channel-pruner.ts';

export const archiveMutants: readonly Mutant[] = [
  {
    name: 'deleted without reading back',
    bug: 'promise 11',
    does: 'blocks are pruned although no archive was asked for their bytes',
    file: CUTS,
    find: 'readFrom(0, 0);',
    replace: 'readFrom(this.#copies.length, 0);',
    expects: ['I-28'],
    profile: 'archives',
  },
  {
    name: 'one archive is enough',
    bug: 'promise 11',
    does: 'blocks are pruned although only the first archive was read back',
    file: CUTS,
    find: 'read === null ? done() : readFrom(at + 1, read),',
    replace: 'read === null ? done() : readFrom(at + 2, read),',
    expects: ['I-28'],
    profile: 'archives',
  },
  {
    name: 'bytes of an archive believed',
    bug: 'promise 3',
    does: 'an old block is served as an archive gives it',
    file: 'packages/orderer/src/blocks/channel-blocks.ts',
    find: 'return hash !== null && !(block instanceof LedgerError) && this.isIntact(block, hash);',
    replace:
      'return hash !== null || (!(block instanceof LedgerError) && this.isIntact(block, hash!));',
    expects: ['promise 3', 'I-17', 'I-28'],
    profile: 'archives',
  },
];
