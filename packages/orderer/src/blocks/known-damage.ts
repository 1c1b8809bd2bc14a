/**
 * Tracks the damaged records that have been found in one channel on this orderer's disk.
 *
 * A damaged record fails only the request that needs it. Callers stop the channel only if Raft
 * needs the record. A record is forgotten only when it has been repaired.
 */
import { ID_INDEX } from '@cairn/store';
import { damageIn } from './damage.ts';
import { type NumberRange, NumberRanges } from './number-ranges.ts';

/** A record is logged only while fewer than this many are damaged, so a gap cannot flood the log. */
const LOGGED_RECORDS_MAX = 10;
const OTHER_RECORDS_MAX = 100;
const LISTED_RECORDS_MAX = 10;

export const describeBlocks = (range: NumberRange): string => describe('block', 'blocks', range);

const describe = (one: string, many: string, { first, last }: NumberRange): string =>
  first === last ? `${one} ${first}` : `${many} ${first} to ${last}`;

export class KnownDamage {
  readonly blocks = new NumberRanges();
  readonly entries = new NumberRanges();
  /** True while every record is being checked, so more damage may be found. */
  isChecking = false;
  /** The descriptions of all other records, such as "id index". */
  readonly #others = new Set<string>();
  readonly #log: (message: string) => void;
  readonly #found: (record: string) => void;

  constructor(log: (message: string) => void, found: (record: string) => void) {
    this.#log = log;
    this.#found = found;
  }

  /** The number of damaged records that have been found and not yet repaired. */
  get count(): number {
    return this.blocks.count + this.entries.count + this.#others.size;
  }

  /** Records the damage and returns its description, or null for any other kind of error. */
  note(error: unknown): string | null {
    const damage = damageIn(error);
    if (damage === null) return null;
    const { record = 'data file', number } = damage.details;
    const name = number === undefined ? record : `${record} ${number}`;
    const ranges = record === 'block' ? this.blocks : record === 'entry' ? this.entries : null;
    const isNew = ranges && number !== undefined ? ranges.add(number) : this.#addOther(name);
    if (isNew && this.count <= LOGGED_RECORDS_MAX) this.#log(damage.message);
    if (isNew || record === ID_INDEX) this.#found(record);
    return name;
  }

  #addOther(name: string): boolean {
    if (this.#others.has(name) || this.#others.size >= OTHER_RECORDS_MAX) return false;
    this.#others.add(name);
    return true;
  }

  indexRepaired(): void {
    this.#others.delete(ID_INDEX);
  }

  /** Whether anything other than the id index, which is derived from the blocks, is damaged. */
  get affectsChain(): boolean {
    return this.count > (this.#others.has(ID_INDEX) ? 1 : 0);
  }

  /** Whether blocks are damaged, and nothing else except perhaps the id index. */
  get affectsOnlyBlocks(): boolean {
    return (
      this.blocks.count > 0 && this.count - this.blocks.count === Number(this.#others.has(ID_INDEX))
    );
  }

  /** A human-readable list of the damaged records, or null if there are none. */
  get summary(): string | null {
    if (this.count === 0) return null;
    const { blocks, entries } = this;
    const names = [
      ...blocks.ranges.slice(0, LISTED_RECORDS_MAX).map(describeBlocks),
      ...entries.ranges
        .slice(0, LISTED_RECORDS_MAX)
        .map((range) => describe('entry', 'entries', range)),
      ...this.#others,
    ].slice(0, LISTED_RECORDS_MAX);
    const more = blocks.ranges.length + entries.ranges.length + this.#others.size - names.length;
    return `${names.join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
  }
}
