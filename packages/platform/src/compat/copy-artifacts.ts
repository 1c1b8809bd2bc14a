/**
 * Removes what copying adds to a text: a DOS end-of-file mark, and a Markdown code fence around it.
 * This guesses what the user meant. The behavior is released, so keep it but do not extend it.
 */

/** DOS commands such as `copy a+b c` end a text with this character. */
const DOS_END_OF_FILE = '\u001a';

/**
 * Matches a Markdown code fence that was copied along with the text. Removing it preserves line
 * numbers.
 */
const CODE_FENCE = /^(\s*)(`{3,}|~{3,})[^\n`]*(\n(?:.*\n)*)\2\s*$/;

/** The line endings of `text` must be line feeds. */
export function withoutCopyArtifacts(text: string): string {
  const content = text.endsWith(DOS_END_OF_FILE) ? text.slice(0, -1) : text;
  return content.replace(CODE_FENCE, '$1$3');
}
