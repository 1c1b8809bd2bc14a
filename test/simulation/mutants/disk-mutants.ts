/** Storage bugs: data that is omitted, unverified or misread. */
import type { Mutant } from './mutant.ts';

export const diskMutants: readonly Mutant[] = [
  {
    name: 'written until the disk is full',
    does: 'a follower keeps appending when half of its disk reserve is used up',
    file: 'packages/orderer/src/channel/channel.ts',
    find: 'if (host.diskReserve.isSpent)\n            return;',
    replace: '',
    expects: ['scenario'],
    scenario: 'no room',
  },
  {
    name: 'commit index one behind on disk',
    does: 'the stored commit index is one too low',
    file: 'packages/store/src/format/records.ts',
    find: 'commit: u64()',
    replace:
      'commit: { read: u64<Index>().read, write: (record, commit) => void record.u64(Math.max(1, commit - 1)) }',
    expects: ['I-12', 'I-15', 'promise 6', 'I-21'],
    profile: 'crashes',
  },
  {
    name: 'records not checked',
    does: 'a record is used despite a wrong checksum',
    file: 'packages/store/src/format/records.ts',
    find: 'crc32(record, crc32(key)) === CRC32_RESIDUE;',
    replace: 'record.length >= 0;',
    expects: ['scenario', 'I-15', 'I-21'],
    profile: 'disks',
    scenario: 'damaged record',
  },
  {
    name: 'blocks not checked',
    does: 'a stored block is served despite a wrong checksum',
    file: 'packages/store/src/format/reading.ts',
    find: 'bytes.length !== record.length || blockChecksum(key, bytes) !== record.checksum',
    replace: 'bytes.length !== record.length',
    expects: ['scenario', 'promise 3', 'I-16'],
    profile: 'disks',
    scenario: 'damaged block',
  },
  {
    name: 'damage read as the end of the log',
    does: 'a damaged last entry is treated as the end of the log',
    file: 'packages/store/src/format/reading.ts',
    find: 'const newest = requireLogRecord(disk, catalogEntry, core.last);',
    replace: `let newest = null;
      while (newest === null) {
        try { newest = requireLogRecord(disk, catalogEntry, core.last); } catch { core.last = (core.last - 1) as Index; }
      }
      core.newestNumber = newest.newestNumber;
      core.hard = { ...core.hard, commit: Math.min(core.hard.commit, core.last) as Index };
      while (terms.at(-1)!.first > core.last) (terms as unknown[]).pop();`,
    expects: ['scenario', 'I-15', 'I-12'],
    profile: 'disks',
    scenario: 'damaged last entry',
  },
  {
    name: 'invited without a complete quorum',
    does: 'a leader lets a damaged member discard its data before a quorum of the others has it',
    file: 'packages/orderer/src/joining/invitations.ts',
    find: '|| !channel.quorum.isSafeWithoutSilentMembers',
    replace: '',
    expects: ['scenario'],
    scenario: 'last copy',
  },
  {
    name: 'damaged copy deleted when invited',
    does: "a damaged copy is deleted on the leader's word, before it is replaced",
    file: 'packages/orderer/src/joining/bootstrap.ts',
    find: 'store.replaceChannel(channelId,',
    replace: 'store.leaveChannel(channelId,',
    expects: ['I-30'],
    scenario: 'replaced copy',
  },
  {
    name: 'damaged copy deleted after a restart',
    does: 'the store forgets that a damaged copy has not been replaced yet',
    file: 'packages/store/src/format/records.ts',
    find: 'if (isReplaced) record.u8(1);',
    replace: 'void isReplaced;',
    expects: ['I-30'],
    scenario: 'replaced copy',
  },
  {
    name: 'blocks deleted ahead of the new copy',
    does: 'a block of a damaged copy counts as replaced before the new copy has it',
    file: 'packages/store/src/recovery/replaced-copy.ts',
    find: 'this.#awaited = number;',
    replace: "removals.push({ type: 'remove', key });",
    expects: ['I-30'],
    scenario: 'replaced copy',
  },
  {
    name: 'rebuilt state keeps its identity',
    does: 'a member that has forgotten its vote continues as the same node',
    file: 'packages/store/src/store.ts',
    find: 'this.#directoryFor(channelId, [catalogEntry])',
    replace:
      'more.length > 0 ? catalogEntry.directory : this.#directoryFor(channelId, [catalogEntry])',
    expects: ['scenario'],
    scenario: 'damaged record',
  },
];
