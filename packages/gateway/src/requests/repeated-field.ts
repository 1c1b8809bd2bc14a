/** Finds a JSON field that is repeated with another value. `JSON.parse` keeps only the last. */

const STRING = String.raw`"[^"\\]*(?:\\.[^"\\]*)*"`;
/** Matches a field name with its value if that is a scalar, any other string, or a brace. */
const TOKENS = new RegExp(String.raw`(${STRING})\s*:\s*(${STRING}|[\w.+-]+)?|${STRING}|[{}]`, 'g');

export interface RepeatedField {
  readonly name: string;
  /** The index of the second-level object that contains the field, or null at the top level. */
  readonly item: number | null;
}

/** `text` must be valid JSON. */
export function findRepeatedField(text: string): RepeatedField | null {
  const open: Map<string, string | undefined>[] = [];
  let item = -1;
  for (const [token, quoted, value] of text.matchAll(TOKENS)) {
    if (token === '{' && open.length === 1) item++;
    if (token === '{') open.push(new Map());
    if (token === '}') open.pop();
    if (quoted === undefined) continue;
    const name: string = JSON.parse(quoted);
    const fields = open.at(-1)!;
    if (fields.has(name) && (value === undefined || fields.get(name) !== value)) {
      return { name, item: open.length === 1 ? null : item };
    }
    fields.set(name, value);
  }
  return null;
}
