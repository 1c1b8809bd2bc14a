/**
 * Splits records into cells, and normalizes records for content ids.
 *
 * `normalizeRecord` removes every difference that a spreadsheet could introduce, even differences
 * that change a value. Stored ids depend on this normalization, so it must never change. Because it
 * is lossy, `compare.ts` decides whether two records are really the same. The normalized form
 * depends only on the record, never on the rest of the file.
 */

export type Separator = '\t' | ';' | ',';

const SEPARATORS: readonly Separator[] = ['\t', ';', ','];

const QUOTED = /"[^"]*(?:""[^"]*)*"/g;
const cellPattern = (separator: Separator): RegExp =>
  new RegExp(`${separator}( *"[^"]*(?:""[^"]*)*" *(?=${separator}|$)|[^${separator}]*)`, 'g');
const cellPatterns = { '\t': cellPattern('\t'), ';': cellPattern(';'), ',': cellPattern(',') };

/** Returns the most common cell count under this separator, and how many rows have that count. */
function scoreSeparator(separator: Separator, rows: readonly string[]) {
  const times = new Map<number, number>();
  for (const row of rows) {
    const cells = row.split(separator).length;
    if (cells > 1) times.set(cells, (times.get(cells) ?? 0) + 1);
  }
  const [cells = 1, count = 0] = [...times].sort(([, a], [, b]) => b - a)[0] ?? [];
  return { separator, cells, count };
}

/** Ignores commas between digits, which may be decimal commas in a semicolon-separated file. */
const hasOtherCommas = (rows: readonly string[]): boolean =>
  rows.some((row) => /(?<!\d),|,(?!\d)/.test(row));

/** Detects the cell separator. Returns null if the rows do not form a table. */
export function separatorIn(rows: readonly string[]): Separator | null {
  const bare = rows.filter((row) => row.trim() !== '').map((row) => row.replace(QUOTED, '""'));
  const fits = SEPARATORS.map((separator) => scoreSeparator(separator, bare));
  const most = Math.max(1, ...fits.map(({ count }) => count));
  const [first, second] = fits.filter(({ count }) => count === most);
  if (first?.separator !== ';' || second === undefined) return first?.separator ?? null;
  return second.cells > first.cells && hasOtherCommas(bare) ? ',' : ';';
}

/** Splits a record into cells, keeping quotes and whitespace. */
export const rawCellsOf = (record: string, separator: Separator | null): string[] =>
  separator === null
    ? [record]
    : [...`${separator}${record}`.matchAll(cellPatterns[separator])].map(([, cell]) => cell!);

export function unquote(cell: string): string {
  const text = cell.trim();
  const isQuoted = text.length > 1 && text.startsWith('"') && text.endsWith('"');
  return isQuoted ? text.slice(1, -1).replaceAll('""', '"') : cell;
}

/** Splits a record into cells, removing quotes and surrounding whitespace. */
export const cellsOf = (record: string, separator: Separator | null): string[] =>
  rawCellsOf(record, separator).map((cell) => unquote(cell).trim());

const INVISIBLE = /[\u00ad\u200b-\u200f\u2060-\u2064\ufeff]/g;
/** Matches scientific notation with up to 15 digits. Longer numbers would lose precision. */
const SCIENTIFIC_NUMBER = /^[+-]?\d(?:[.,]\d{1,14})?[eE][+-]?\d{1,2}$/;

/**
 * Matches numbers such as 01067 and +49301234. A shorter number may be the fraction after a decimal
 * comma, where the leading zero matters: 12,05 differs from 12,5.
 */
const NUMBER_WITH_LEADING_ZERO_OR_PLUS = /^(?:\+\d{5,15}|0\d{4,14})$/;

/**
 * Matches 1,300.00, 1.300,00 and 1 300,00. A fraction is required, because otherwise the thousands
 * separator could be a decimal mark.
 */
const GROUPED_NUMBER = /^[+-]?\d{1,3}(?:(?:,\d{3})+\.|(?:\.\d{3})+,|(?: \d{3})+[.,])\d+$/;

/**
 * Normalizes a number: 12.50 and 1.25E+01 become 12.5. 1.000 is unchanged, because its last three
 * digits may be thousands.
 */
function normalizeNumber(text: string): string {
  if (GROUPED_NUMBER.test(text)) return normalizeNumber(text.replace(/[ .,](?=.*[.,])/g, ''));
  if (SCIENTIFIC_NUMBER.test(text)) {
    const number = String(Number(text.replace(',', '.')));
    return text.includes(',') ? number.replace('.', ',') : number;
  }
  if (NUMBER_WITH_LEADING_ZERO_OR_PLUS.test(text)) return String(Number(text));
  return /^[+-]?\d+[.,](?!\d{3}$)\d+$/.test(text) ? text.replace(/[.,]?0+$/, '') : text;
}

export const DATE = /^(\d{1,4})([./-])(\d\d?)\2(\d{1,4})(?: (\d\d?)(:\d\d)(?::00|(:\d\d))?)?$/;

/**
 * Normalizes a date to the form 2026-12-03. Excel saves that date as 12/3/2026 in the US,
 * 03.12.2026 in Germany and 2026/12/3 in Japan. It also shortens a time of 09:30:00 to 9:30.
 */
export function normalizeDate(text: string): string {
  const [, first = '', mark, second = '', third = '', hour, minute, seconds = ''] =
    DATE.exec(text) ?? [];
  const isYearFirst = first.length === 4;
  if (isYearFirst ? third.length > 2 : third.length < 4 || first.length > 2) return text;
  const isDayFirst = mark !== '/' || Number(first) > 12;
  const parts = isYearFirst
    ? [first, second, third]
    : [third, ...(isDayFirst ? [second, first] : [first, second])];
  const time = hour === undefined ? '' : ` ${Number(hour)}${minute}${seconds}`;
  return `${parts.map((part) => part.padStart(2, '0')).join('-')}${time}`;
}

const SLASHED_DATE = /(?<![\d/])(\d\d?)\/(\d\d?)\/(\d{4})(?![\d/])/g;

/** Replaces the slashes in dates with periods, so that `normalizeRecord` reads the day first. */
export const withDayFirst = (record: Uint8Array): Buffer =>
  Buffer.from(Buffer.from(record).toString('utf8').replace(SLASHED_DATE, '$1.$2.$3'));

/** Matches full-width letters, digits and punctuation, as produced by East Asian input methods. */
const FULL_WIDTH = /[\uff01-\uff5e]/g;
const toHalfWidth = (sign: string): string => String.fromCharCode(sign.charCodeAt(0) - 0xfee0);

/** Removes differences that a reader cannot see. */
const normalizeVisible = (text: string): string =>
  text
    .normalize('NFC')
    .replace(INVISIBLE, '')
    .replace(FULL_WIDTH, toHalfWidth)
    .replace(/\s+/g, ' ')
    .trim();

/** Normalizes a cell. Booleans are lowercased because Excel writes TRUE for true. */
function normalizeCell(text: string): string {
  const value = normalizeVisible(text).replace(/^\u2212(?=\d)/, '-');
  return /^(?:true|false)$/i.test(value)
    ? value.toLowerCase()
    : normalizeNumber(normalizeDate(value));
}

const JSON_TOKENS = /"(?:[^"\\]|\\.)*"|[[\]{}:,]|[^\s"[\]{}:,]+/g;
/** A value nested more deeply than this is not normalized as JSON. */
const DEPTH_MAX = 100;

/**
 * Normalizes a JSON value, because applications reorder properties and put numbers in quotes.
 * Returns null unless the tokens form exactly one value.
 */
function normalizeJson(tokens: readonly string[]): string | null {
  let at = 0;
  const read = (depth: number): string | null => {
    const token = tokens[at++];
    if (token === undefined || depth > DEPTH_MAX || /^[\]}:,]$/.test(token)) return null;
    if (token !== '{' && token !== '[') return normalizeToken(token);
    const end = token === '{' ? '}' : ']';
    const items: string[] = [];
    while (tokens[at] !== end) {
      const item = read(depth + 1);
      if (item === null) return null;
      if (tokens[at] === ':') {
        at++;
        const value = read(depth + 1);
        if (value === null) return null;
        items.push(`${item}\u001e${value}`);
      } else items.push(item);
      if (tokens[at] === ',') at++;
    }
    at++;
    if (token === '{') items.sort();
    return `${token}${items.join('\u001f')}${end}`;
  };
  const value = read(0);
  return at === tokens.length ? value : null;
}

/** Normalizes a token. The same character can be written literally or as an escape sequence. */
function normalizeToken(token: string): string {
  if (!token.startsWith('"')) return normalizeCell(token);
  const inner = token.slice(1, -1);
  if (/^[+-]?\d/.test(inner) && !token.includes('\\')) return normalizeCell(inner);
  try {
    return JSON.stringify(normalizeVisible(JSON.parse(token)));
  } catch {
    return token;
  }
}

export const isJson = (text: string): boolean => /^\s*[[{]/.test(text);

const WHOLE_AMOUNT = /^"?[+-]?\d+([.,])(?!0{3}"?$)0+"?$/;

/**
 * Returns the decimal marks used in whole amounts, such as the comma in 1300,00. `normalizeRecord`
 * drops these marks, because applications save such an amount as 1300. However, no application
 * swaps one mark for the other, so 1300.00 and 1300,00 belong to different records.
 */
export function decimalMarksOf(record: Uint8Array): string {
  const text = Buffer.from(record).toString('utf8');
  if (!/[.,]0/.test(text)) return '';
  const values = isJson(text)
    ? (text.match(JSON_TOKENS) ?? [])
    : cellsOf(text, separatorIn([text]));
  const marks = new Set(values.map((value) => WHOLE_AMOUNT.exec(value)?.[1] ?? ''));
  return [...marks].sort().join('');
}

/** Returns the text from which a content id is derived. */
export function normalizeRecord(record: Uint8Array): string {
  const text = Buffer.from(record).toString('utf8');
  const json = isJson(text) ? normalizeJson(text.match(JSON_TOKENS) ?? []) : null;
  if (json !== null) return json;
  const cells = cellsOf(text, separatorIn([text])).map(normalizeCell);
  // Spreadsheets pad short rows with empty cells.
  while (cells.at(-1) === '') cells.pop();
  return cells.join('\u001f');
}
