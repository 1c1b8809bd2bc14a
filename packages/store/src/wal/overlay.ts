/** Presents a database together with the logged commits that it has not received yet. */
import {
  type Disk,
  type DiskOperation,
  type DiskRange,
  type DiskRecord,
  keyName,
} from '../disk.ts';

interface Change {
  readonly operation: DiskOperation;
  readonly sequence: number;
}

export class Overlay {
  readonly #database: Pick<Disk, 'get' | 'range'>;
  /** The latest change of each key. */
  #changes = new Map<string, Change>();

  constructor(database: Pick<Disk, 'get' | 'range'>) {
    this.#database = database;
  }

  /** Keeps the operations by reference. */
  add(operations: readonly DiskOperation[], sequence: number): void {
    for (const operation of operations)
      this.#changes.set(keyName(operation.key), { operation, sequence });
  }

  operationsAfter(sequence: number): DiskOperation[] {
    const operations: DiskOperation[] = [];
    for (const change of this.#changes.values()) {
      if (change.sequence > sequence) operations.push(change.operation);
    }
    return operations;
  }

  /** Forgets the commits up to `covered`, which the database now contains. */
  dropThrough(covered: number): void {
    const kept = new Map<string, Change>();
    for (const [name, change] of this.#changes)
      if (change.sequence > covered) kept.set(name, change);
    this.#changes = kept;
  }

  get(key: Uint8Array): Uint8Array | undefined {
    const change = this.#changes.size === 0 ? undefined : this.#changes.get(keyName(key));
    if (change === undefined) return this.#database.get(key);
    return change.operation.type === 'put' ? new Uint8Array(change.operation.value) : undefined;
  }

  range(range: DiskRange): DiskRecord[] {
    const [from, to] = [keyName(range.from), keyName(range.to)];
    const changed = new Map<string, DiskOperation>();
    let removals = 0;
    this.#changes.forEach(({ operation }, name) => {
      if (name < from || name >= to) return;
      changed.set(name, operation);
      if (operation.type === 'remove') removals += 1;
    });
    // Each removal can hide one of the stored records.
    const stored = this.#database.range({ ...range, limit: range.limit + removals });
    if (changed.size === 0) return stored;
    const records = new Map(stored.map((record) => [keyName(record.key), record]));
    for (const [name, operation] of changed) {
      if (operation.type === 'put') records.set(name, operation);
      else records.delete(name);
    }
    const names = [...records.keys()].sort();
    return (range.reverse ? names.reverse() : names).slice(0, range.limit).map((name) => {
      const { key, value } = records.get(name)!;
      return changed.has(name)
        ? { key: new Uint8Array(key), value: new Uint8Array(value) }
        : { key, value };
    });
  }
}
