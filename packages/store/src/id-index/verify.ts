/**
 * Verifies the id index of a stopped orderer. Beyond checksums, it checks that a lookup would find
 * every record: the runs hold exactly the entries that follow from the pages, each in the right
 * segment and in its filter. The two sets are compared by an order-independent digest, so the check
 * needs constant memory.
 */

import { countUnmigrated } from '../compat/legacy-ids.ts';
import type { Disk } from '../disk.ts';
import { TABLES } from '../format/keys.ts';
import type { CatalogEntry } from '../types.ts';
import { IdHash } from './hash.ts';
import type { IdIndex } from './id-index.ts';
import { damagedIndex, readChecked } from './pages.ts';
import {
  blockOfHash,
  countFilterBlocks,
  countSegments,
  ENTRY_BYTES,
  entriesOf,
  highAt,
  lowAt,
  mayContain,
  type Run,
  readEntryPageNumber,
  segmentOfBlock,
  viewOf,
} from './runs.ts';

class EntryDigest {
  count = 0;
  sum = 0;

  add(entries: DataView): void {
    this.count += entries.byteLength / ENTRY_BYTES;
    for (let at = 0; at < entries.byteLength; at += ENTRY_BYTES) {
      const mixed = Math.imul(highAt(entries, at) | 1, readEntryPageNumber(entries, at) + 1);
      this.sum = (this.sum + (mixed ^ lowAt(entries, at))) | 0;
    }
  }
}

/** Returns the number of ids. Throws `RECORD_DAMAGED` at the first fault. */
export function verifyIndex(
  disk: Disk,
  channel: CatalogEntry,
  { manifest, legacy }: IdIndex,
): number {
  if (manifest.rebuild !== null) throw damagedIndex(channel, 'incomplete');
  const hash = new IdHash(manifest.hashKey);
  const expected = new EntryDigest();
  legacy?.verify(manifest, (entries) => expected.add(entries));
  for (let number = manifest.firstPage; number < manifest.nextPage; number += 1) {
    const records = readChecked(disk, channel, TABLES.indexPage, number);
    expected.add(entriesOf([{ number, records }], hash, manifest.mark));
  }
  const actual = new EntryDigest();
  for (const run of manifest.runs) verifyRun(disk, channel, run, actual);
  const isConsistent =
    actual.count === manifest.count - countUnmigrated(manifest) &&
    actual.count === expected.count &&
    actual.sum === expected.sum;
  if (!isConsistent) throw damagedIndex(channel, 'contradiction');
  return manifest.count;
}

function verifyRun(disk: Disk, channel: CatalogEntry, run: Run, digest: EntryDigest): void {
  for (let segment = 0; segment < countSegments(run); segment += 1) {
    const entries = viewOf(readChecked(disk, channel, TABLES.indexEntries, run.first + segment));
    const filter = readChecked(disk, channel, TABLES.indexFilter, run.first + segment);
    for (let at = 0; at < entries.byteLength; at += ENTRY_BYTES) {
      const block = blockOfHash(highAt(entries, at), countFilterBlocks(run));
      const isReachable =
        segmentOfBlock(block) === segment && mayContain(filter, segment, block, lowAt(entries, at));
      if (!isReachable) throw damagedIndex(channel, 'contradiction');
    }
    digest.add(entries);
  }
}
