/**
 * Finds records that were submitted before a spreadsheet rewrote their dates in day-first format.
 *
 * 03/11/2026 is in March in the US, but in November in Britain, France and Brazil. An id may depend
 * only on its record, so ids assume that the month comes first. The channel is also queried for the
 * day-first reading, because Excel converts 2026-11-03 to that format unasked.
 */
import type { ChannelClient } from '@cairn/client';
import type { Line } from '@cairn/toolkit';
import { SLASHED_DATE, withDayFirst } from './cells.ts';
import { filterKnown } from './earlier-imports.ts';
import { ContentIds, type ImportIds } from './import-ids.ts';
import { OrderedRecords } from './ordered-records.ts';
import type { Rows, Texts } from './records.ts';

const MONTHS = 12;

/**
 * Infers the date order from any component above 12. Returns null if the text has no dates with
 * slashes.
 */
async function firstOfDatesIn(texts: Texts): Promise<'day' | 'month' | 'either' | null> {
  let found: 'either' | null = null;
  for await (const text of texts) {
    for (const [, first, second] of text.toString('latin1').matchAll(SLASHED_DATE)) {
      if (Number(first) > MONTHS) return 'day';
      if (Number(second) > MONTHS) return 'month';
      found = 'either';
    }
  }
  return found;
}

const dayFirst = ({ number, bytes }: Line): Line => ({ number, bytes: withDayFirst(bytes) });

/**
 * Returns the ids under which the channel has records of this input, when dates are read day first.
 */
export async function dayFirstIdsIn(
  channel: ChannelClient,
  { texts, records }: { readonly texts: () => Texts; readonly records: () => Rows },
  options: { readonly signal: AbortSignal },
): Promise<Set<string>> {
  const found = new Set<string>();
  const first = await firstOfDatesIn(texts());
  if (first === null || first === 'month') return found;
  const [usual, others] = [new ContentIds(), new ContentIds()];
  async function* questions() {
    for await (const record of records()) {
      const id = others.idOf(dayFirst(record));
      if (id !== usual.idOf(record)) yield { id };
    }
  }
  const ordered = new OrderedRecords(channel, options);
  for await (const { id } of filterKnown(channel, questions(), options)) {
    const known = await ordered.find(id);
    // A record that was submitted with slashes has the id of its month-first reading, so it is a
    // record for a different day.
    if (known !== null && withDayFirst(known.payload).equals(known.payload)) found.add(id);
  }
  // If the dates may be month first, an id belongs to the record that has it under that reading.
  return first === 'day' ? found : new Set([...found].filter((id) => !usual.has(id)));
}

/**
 * Gives records found under their day-first id that id. A record whose usual id is taken that way
 * also uses its day-first id.
 */
export class DayFirstIds implements ImportIds {
  readonly #usual: ImportIds;
  readonly #others = new ContentIds();
  readonly #found: ReadonlySet<string>;

  constructor(usual: ImportIds, found: ReadonlySet<string>) {
    this.#usual = usual;
    this.#found = found;
  }

  idOf(record: Line): string {
    const usual = this.#usual.idOf(record);
    const other = this.#others.idOf(dayFirst(record));
    return this.#found.has(other) || this.#found.has(usual) ? other : usual;
  }
}
