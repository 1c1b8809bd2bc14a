/** Storage bugs: data that is omitted, unverified or misread. */
import type { Mutant } from './mutant.ts';

export const diskMutants: readonly Mutant[] = [
  {
    name: 'written until the disk is full',
    bug: 'disk reserve',
    does: 'a follower keeps appending when half of its disk reserve is used up',
    file: 'packages/orderer/src/channel/channel.ts',
    find: 'if (this.#host.diskReserve.isSpent)\n            return;',
    replace: '',
    expects: ['scenario'],
    scenario: 'no room',
  },
  {
    name: 'commit index one behind on disk',
    bug: 'B-14',
    does: 'the stored commit index is one too low',
    file: 'packages/store/src/records.ts',
    find: 'commit: u64()',
    replace:
      'commit: { read: u64<Index>().read, write: (record, commit) => void record.u64(Math.max(1, commit - 1)) }',
    expects: ['I-12', 'I-15', 'promise 6', 'I-21'],
    profile: 'crashes',
  },
  {
    name: 'records not checked',
    bug: 'B-16',
    does: 'a record is used despite a wrong checksum',
    file: 'packages/store/src/records.ts',
    find: 'crc32(record, crc32(key)) === CHECKED;',
    replace: 'record.length >= 0;',
    expects: ['scenario', 'I-15', 'I-21'],
    profile: 'disks',
    scenario: 'B-16',
  },
  {
    name: 'blocks not checked',
    bug: 'B-17',
    does: 'a stored block is served despite a wrong checksum',
    file: 'packages/store/src/reading.ts',
    find: 'bytes.length !== record.length || blockChecksum(key, bytes) !== record.checksum',
    replace: 'bytes.length !== record.length',
    expects: ['scenario', 'promise 3', 'I-16'],
    profile: 'disks',
    scenario: 'B-17',
  },
  {
    name: 'damage read as the end of the log',
    bug: 'B-17',
    does: 'a damaged last entry is treated as the end of the log',
    file: 'packages/store/src/reading.ts',
    find: 'const newest = neededLogRecord(disk, place, core.last);',
    replace: `let newest = null;
      while (newest === null) {
        try { newest = neededLogRecord(disk, place, core.last); } catch { core.last = (core.last - 1) as Index; }
      }
      core.newestNumber = newest.newestNumber;
      core.hard = { ...core.hard, commit: Math.min(core.hard.commit, core.last) as Index };
      while (terms.at(-1)!.first > core.last) (terms as unknown[]).pop();`,
    expects: ['scenario', 'I-15', 'I-12'],
    profile: 'disks',
    scenario: 'B-17 newest',
  },
  {
    name: 'invited without a complete quorum',
    bug: 'last copy',
    does: 'a leader lets a damaged member discard its data before a quorum of the others has it',
    file: 'packages/orderer/src/peers/invitations.ts',
    find: '|| !channel.quorum.isSafeWithoutSilentMembers',
    replace: '',
    expects: ['scenario'],
    scenario: 'last copy',
  },
];
