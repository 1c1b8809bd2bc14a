/**
 * Sorts the records of an id index by id, in bounded memory and with a fixed number of passes. A
 * sample of the ids divides the records into groups of adjacent ids. Each record is appended to its
 * group in temporary storage, and the groups are then sorted one at a time.
 */
import { compareSlices, findFirstIndex } from '@cairn/ledger';
import { blockOfRecord, idOfRecord, recordEnd } from '../id-index/pages.ts';

const SAMPLES_PER_GROUP = 256;
const PAGES_PER_APPEND = 4_096;

/** Temporary storage for groups of records. */
export interface Spill {
  append(group: number, records: Uint8Array): void;
  /** Returns everything that was appended to the group, and deletes it. */
  take(group: number): Uint8Array;
}

export function memorySpill(): Spill {
  const groups: Uint8Array[][] = [];
  return {
    append(group, records) {
      groups[group] = [...(groups[group] ?? []), records];
    },
    take: (group) => Buffer.concat(groups[group]?.splice(0) ?? []),
  };
}

/** Returns the ids that divide about `count` records into `groups` groups of similar size. */
export function sampleBounds(pages: Iterable<Uint8Array>, count: number, groups: number): string[] {
  const stride = Math.ceil(count / groups / SAMPLES_PER_GROUP);
  const sample: string[] = [];
  let seen = 0;
  for (const page of pages) {
    for (let at = 0; at < page.length; at = recordEnd(page, at)) {
      if (seen++ % stride === 0) sample.push(idOfRecord(page, at));
    }
  }
  return sample.sort().filter((_, at) => at > 0 && at % SAMPLES_PER_GROUP === 0);
}

/**
 * Yields the records of the blocks above `afterBlock` in the order of their ids. The records of an
 * id that a faulty leader has repeated are in chain order.
 */
export function* sortedRecords(
  pages: Iterable<Uint8Array>,
  afterBlock: number,
  bounds: readonly string[],
  spill: Spill,
): Generator<Uint8Array, void> {
  const groups = Array.from({ length: bounds.length + 1 }, (): Uint8Array[] => []);
  const append = (): void => {
    for (const [group, records] of groups.entries())
      spill.append(group, Buffer.concat(records.splice(0)));
  };
  let pagesRead = 0;
  for (const page of pages) {
    for (let at = 0; at < page.length; at = recordEnd(page, at)) {
      if (blockOfRecord(page, at) <= afterBlock) continue;
      groups[groupOf(idOfRecord(page, at), bounds)]!.push(page.subarray(at, recordEnd(page, at)));
    }
    if (++pagesRead % PAGES_PER_APPEND === 0) append();
  }
  append();
  for (const group of groups.keys()) {
    const all = spill.take(group);
    const starts: number[] = [];
    for (let at = 0; at < all.length; at = recordEnd(all, at)) starts.push(at);
    starts.sort(
      (one, other) =>
        compareSlices(all, one + 1, all[one]!, all, other + 1, all[other]!) ||
        blockOfRecord(all, one) - blockOfRecord(all, other),
    );
    for (const at of starts) yield all.subarray(at, recordEnd(all, at));
  }
}

const groupOf = (id: string, bounds: readonly string[]): number =>
  findFirstIndex(bounds.length, (at) => id < bounds[at]!);
