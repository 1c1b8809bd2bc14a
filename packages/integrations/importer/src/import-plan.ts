/**
 * Matches the records of a file with the transactions in the ledger, before anything is submitted.
 *
 * I1  A transaction matches at most one record, so every occurrence of a repeated record is
 *     ordered.
 * I2  A record is skipped only if its transaction has the same values, or if the user chose to skip
 *     similar records.
 * I3  New ids leave no gaps in a series, so that a search can stop at the first free id.
 *
 * Most records are either new or found under their usual id, and only a few hashes are kept in
 * memory for each of them. The remaining records are called contested: the ledger contains ids of
 * the record's series, but the record's usual id is unused or belongs to different values.
 */
import type { Line } from '@cairn/toolkit';
import { exactValuesOf, isSimilar } from './compare.ts';
import { Counter } from './counter.ts';
import {
  dayFirstSeries,
  decimalMarkSeries,
  exactSeries,
  type IdOf,
  keyOf,
  parseContentId,
} from './import-ids.ts';
import type { LedgerLookup } from './ledger-lookup.ts';
import type { LineInput } from './line-input.ts';

/** The user's choice for records that may be different spellings of existing transactions. */
export type SimilarChoice = 'skip' | 'submit' | undefined;

export interface Step extends Line {
  readonly id: string;
  /**
   * `duplicate`: the ledger has exactly these bytes. `skip`: the ledger has the record in another
   * format. `similar`: the user has to decide. `conflict`: the id that the user chose already
   * belongs to different data.
   */
  readonly action: 'submit' | 'duplicate' | 'skip' | 'similar' | 'conflict';
  /**
   * The existing transaction that the record was matched with, if the match needed a search beyond
   * the record's usual id.
   */
  readonly earlier?: Buffer;
}

/** Records with identical values that could not be matched by their usual ids. */
interface Group {
  readonly values: string;
  readonly exact: string;
  /** Returns the ids under which the ledger may store the nth occurrence of this group's record. */
  readonly idsAt: (occurrence: number) => string[];
  /** The number of occurrences to look up. */
  depth: number;
  /** The records that have not been matched yet. */
  readonly records: Step[];
}

const seriesOf = (id: string): string => parseContentId(id)?.series ?? id;

const idsOf = ({ depth, idsAt }: Group): string[] => [
  ...new Set(Array.from({ length: depth }, (_, at) => idsAt(at + 1)).flat()),
];

export class ImportPlan {
  readonly #input: LineInput;
  readonly #createIds: () => IdOf;
  readonly similar: SimilarChoice;
  /**
   * A set of hashed facts: which series exist in the ledger, which payload each id has, and which
   * ids have been matched with a record.
   */
  readonly #facts = new Counter();
  #hasFacts = false;
  /**
   * The planned action for each record that could not be matched by its usual id, keyed by that id.
   */
  readonly #resolved = new Map<string, Step>();
  /**
   * The payloads of the candidate transactions for records that could not be matched by their usual
   * ids, keyed by transaction id.
   */
  readonly #payloads = new Map<string, Buffer>();
  /** The number of imported transactions in each block that contains one of this file's ids. */
  readonly importedIn = new Map<number, number>();

  /** Until `match` is called, every record counts as new. A pipe cannot be matched in advance. */
  constructor(input: LineInput, createIds: () => IdOf, similar: SimilarChoice) {
    this.#input = input;
    this.#createIds = createIds;
    this.similar = similar;
  }

  /** The records that need the user's decision, in line order. */
  get undecided(): Step[] {
    const steps = [...this.#resolved.values()].filter(({ action }) => action === 'similar');
    return steps.sort((a, b) => a.number - b.number);
  }

  valuesOf(record: Buffer): string {
    return exactValuesOf(record, this.#input.isVerbatim);
  }

  /** Reads the input again, and yields each record with its id and action. */
  async *steps(): AsyncGenerator<Step, void, undefined> {
    const idOf = this.#createIds();
    for await (const record of this.#input.records()) {
      const id = idOf(record);
      const resolved = this.#resolved.get(id);
      // The bytes differ if the file was overwritten after it was matched.
      if (resolved?.bytes.equals(record.bytes)) yield resolved;
      else yield { ...record, id, action: this.#actionFor(id, record.bytes) };
    }
  }

  async match(ledger: LedgerLookup): Promise<void> {
    for await (const { id, payload } of this.#find(ledger, this.#usualIds())) {
      this.#add(`series ${seriesOf(id)}`);
      this.#add(`bytes ${id} ${payload.toString('latin1')}`);
      this.#add(`values ${id} ${this.valuesOf(payload)}`);
    }
    if (!this.#hasFacts) return;
    const groups = await this.#contestedGroups();
    await this.#findCandidates(ledger, groups);
    // Match equal values first, so that a similar record cannot claim the transaction of an equal
    // record.
    for (const group of groups) {
      this.#pair(group, 'skip', (_, earlier) => this.valuesOf(earlier) === group.values);
    }
    for (const group of this.similar === 'submit' ? [] : groups) {
      this.#pair(group, this.similar === 'skip' ? 'skip' : 'similar', isSimilar);
    }
    for (const group of groups) this.#assignNewIds(group);
  }

  #add(fact: string): void {
    this.#hasFacts = true;
    this.#facts.add(keyOf(fact));
  }

  #has(fact: string): boolean {
    return this.#facts.countOf(keyOf(fact)) > 0;
  }

  #actionFor(id: string, bytes: Buffer): Step['action'] {
    if (!this.#hasFacts) return 'submit';
    if (this.#has(`bytes ${id} ${bytes.toString('latin1')}`)) return 'duplicate';
    return this.#has(`values ${id} ${this.valuesOf(bytes)}`) ? 'skip' : 'submit';
  }

  async *#usualIds(): AsyncGenerator<{ readonly id: string }, void, undefined> {
    const idOf = this.#createIds();
    for await (const record of this.#input.records()) {
      const id = idOf(record);
      yield { id };
      const dayFirst = dayFirstSeries(record.bytes);
      if (dayFirst !== null && parseContentId(id) !== null) yield { id: `${dayFirst}-1` };
    }
  }

  async *#find(ledger: LedgerLookup, ids: Parameters<LedgerLookup['findAll']>[0]) {
    for await (const found of ledger.findAll(ids)) {
      const { block } = found;
      if (!this.importedIn.has(block.number)) {
        const imported = block.transactions.filter(({ id }) => parseContentId(id) !== null);
        this.importedIn.set(block.number, imported.length);
      }
      yield found;
    }
  }

  async #contestedGroups(): Promise<Group[]> {
    const groups = new Map<string, Group>();
    for await (const step of this.steps()) {
      const { id, bytes, action } = step;
      if (action !== 'submit') {
        this.#add(`matched ${id}`);
        continue;
      }
      const { series = id, occurrence = 0 } = parseContentId(id) ?? {};
      const dayFirst = (occurrence > 0 && dayFirstSeries(bytes)) || series;
      if (!this.#has(`series ${series}`) && !this.#has(`series ${dayFirst}`)) continue;
      const values = this.valuesOf(bytes);
      const exact = exactSeries(series, values);
      const all = [series, decimalMarkSeries(series, bytes), dayFirst, exact];
      const idsAt = (nth: number): string[] => {
        if (occurrence > 0) return all.map((each) => `${each}-${nth}`);
        return nth === 1 ? [id, `${exact}-1`] : [];
      };
      const group = groups.get(exact) ?? { values, exact, idsAt, depth: 0, records: [] };
      group.depth = occurrence + 1;
      group.records.push(step);
      groups.set(exact, group);
    }
    return [...groups.values()];
  }

  /**
   * Looks up all ids of each series (`SERIES-1`, `SERIES-2` and so on), because an earlier file may
   * have contained more occurrences of a record than this file does.
   */
  async #findCandidates(ledger: LedgerLookup, groups: readonly Group[]): Promise<void> {
    const payloads = this.#payloads;
    for (let open = groups; open.length > 0;) {
      const ids = open.flatMap(idsOf).flatMap((id) => (payloads.has(id) ? [] : { id }));
      for await (const { id, payload } of this.#find(ledger, ids)) payloads.set(id, payload);
      open = open.filter(({ idsAt, depth }) => idsAt(depth).some((id) => payloads.has(id)));
      for (const group of open) group.depth *= 2;
    }
  }

  /** Pairs the records of a group with the unmatched transactions for which `matches` is true. */
  #pair(group: Group, action: Step['action'], matches: typeof isSimilar): void {
    let count = 0;
    for (const id of idsOf(group)) {
      const [record, earlier] = [group.records[count], this.#payloads.get(id)];
      if (record === undefined) break;
      if (!earlier || this.#has(`matched ${id}`) || !matches(record.bytes, earlier)) continue;
      this.#add(`matched ${id}`);
      const isSame = earlier.equals(record.bytes);
      this.#resolved.set(record.id, {
        ...record,
        id,
        earlier,
        action: isSame ? 'duplicate' : action,
      });
      count++;
    }
    group.records.splice(0, count);
  }

  #assignNewIds({ records, exact }: Group): void {
    const isTaken = (id: string): boolean => this.#payloads.has(id) || this.#has(`matched ${id}`);
    let next = 1;
    for (const record of records) {
      const { series, occurrence = 0 } = parseContentId(record.id) ?? {};
      const earlier = this.#payloads.get(record.id);
      // An id that the user chose identifies exactly one record, so an edited record is a conflict.
      if (series === undefined && earlier !== undefined && !isSimilar(record.bytes, earlier)) {
        this.#resolved.set(record.id, { ...record, action: 'conflict', earlier });
        continue;
      }
      const leavesGap = occurrence > 1 && !isTaken(`${series}-${occurrence - 1}`);
      while (isTaken(`${exact}-${next}`)) next++;
      const id = isTaken(record.id) || leavesGap ? `${exact}-${next}` : record.id;
      this.#add(`matched ${id}`);
      this.#resolved.set(record.id, { ...record, id });
    }
  }
}
