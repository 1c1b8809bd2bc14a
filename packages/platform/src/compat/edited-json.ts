/**
 * A lenient JSON parser for files that people edit and forward, such as trusted states, receipts
 * and settings.
 *
 * It accepts comments, trailing commas, curly quotes and Unicode whitespace, because these are
 * unambiguous. Valid JSON is parsed unchanged.
 */

const WHITESPACE = String.raw`[\s\u200b-\u200f\u2060\ufeff]`;
/** Matches string literals, which are preserved, and the nonstandard syntax between them. */
const tokenPattern = new RegExp(
  String.raw`"(?:[^"\\\n]|\\.)*"|“([^"“”\\\n]*)”|//[^\n]*|/\*[\s\S]*?\*/|#[^\n]*|${WHITESPACE}+`,
  'g',
);
const extraCommas = /"(?:[^"\\\n]|\\.)*"|,(?=\s*[\]}])/g;

/** Converts to standard JSON, preserving line breaks so that error positions match the file. */
export function toStandardJson(text: string): string {
  const plain = text.replace(tokenPattern, (part, quoted?: string) => {
    if (part.startsWith('"')) return part;
    return quoted === undefined ? part.replace(/[^\n]/g, ' ') : JSON.stringify(quoted);
  });
  return plain.replace(extraCommas, (part) => (part === ',' ? ' ' : part));
}

/** Throws a `SyntaxError` whose message is written to follow the file name, as in "is empty". */
export function parseEditedJson(text: string): unknown {
  if (faultOf(text) === null) return JSON.parse(text);
  const plain = toStandardJson(text);
  if (faultOf(plain) === null) return JSON.parse(plain);
  if (plain.trim() === '') throw new SyntaxError('is empty');
  if (!/^\s*[[{]/.test(plain)) throw new SyntaxError('is not JSON: it must start with { or [');
  const at = findSyntaxError(plain);
  if (at === null) throw new SyntaxError('is truncated: the JSON is incomplete');
  const before = plain.slice(0, at).split('\n');
  // Report only the position, because some of these files contain passwords.
  const column = before.at(-1)!.length + 1;
  throw new SyntaxError(`is not JSON: see line ${before.length}, column ${column}`);
}

/** Returns null for valid JSON, `end` for a prefix of valid JSON, and `inside` otherwise. */
function faultOf(text: string): 'end' | 'inside' | null {
  try {
    JSON.parse(text);
    return null;
  } catch (error) {
    // V8 quotes the input around an unexpected token, and that excerpt can contain any words.
    const message = (error as Error).message.replace(/".*is not valid JSON$/s, '');
    const at = Number(/position (\d+)/.exec(message)?.[1] ?? -1);
    return at >= text.length || /end of|unterminated/i.test(message) ? 'end' : 'inside';
  }
}

/**
 * Returns the offset of the first syntax error, or null if the text is only truncated. Uses binary
 * search, because not all JavaScript engines report the position.
 */
function findSyntaxError(text: string): number | null {
  let [right, wrong] = [0, text.length + 1];
  while (wrong - right > 1) {
    const middle = (right + wrong) >> 1;
    if (faultOf(text.slice(0, middle)) === 'inside') wrong = middle;
    else right = middle;
  }
  return wrong > text.length ? null : wrong - 1;
}
