/**
 * Tracks the damaged records that reads have found in one channel on this orderer's disk.
 *
 * A damaged record fails only the request that needs it. Callers stop the channel only if Raft
 * needs the record. Each record is logged once until it is repaired.
 */
import { ID_INDEX, type StoreErrorDetails } from '@cairn/store';
import { type DamageReports, damageIn } from '../blocks/damage.ts';

/** At most this many damaged records are remembered and counted. */
const NAMED_MAX = 100;
const LISTED_MAX = 5;

export class KnownDamage implements DamageReports {
  /** Keyed by the record's description, such as "block 17". */
  readonly #records = new Map<string, StoreErrorDetails>();
  readonly #log: (message: string) => void;
  readonly #repairIndex: () => void;

  constructor(log: (message: string) => void, repairIndex: () => void) {
    this.#log = log;
    this.#repairIndex = repairIndex;
  }

  /** The number of damaged records that have been found and not yet repaired, up to 100. */
  get count(): number {
    return this.#records.size;
  }

  /**
   * Records the damage and returns the record's description, or null for any other kind of error.
   */
  note(error: unknown): string | null {
    const damage = damageIn(error);
    if (damage === null) return null;
    const { record = 'data file', number } = damage.details;
    const name = nameOf(record, number);
    if (!this.#records.has(name) && this.#records.size < NAMED_MAX) {
      this.#records.set(name, damage.details);
      this.#log(damage.message);
    }
    if (record === ID_INDEX) this.#repairIndex();
    return name;
  }

  numbersOf(record: 'block' | 'entry'): number[] {
    return [...this.#records.values()].flatMap((each) =>
      each.record === record ? (each.number ?? []) : [],
    );
  }

  repaired(record: 'block' | 'entry', number: number): void {
    this.#records.delete(nameOf(record, number));
  }

  indexRepaired(): void {
    this.#records.delete(ID_INDEX);
  }

  /** Whether anything other than the id index, which is derived from the blocks, is damaged. */
  get affectsChain(): boolean {
    return this.#records.size > (this.#records.has(ID_INDEX) ? 1 : 0);
  }

  /** A human-readable list of the damaged records, or null if there are none. */
  get summary(): string | null {
    if (this.#records.size === 0) return null;
    const names = [...this.#records.keys()].slice(0, LISTED_MAX);
    const more = this.#records.size - names.length;
    return `${names.join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
  }
}

const nameOf = (record: string, number: number | undefined): string =>
  number === undefined ? record : `${record} ${number}`;
