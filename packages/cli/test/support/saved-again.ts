/**
 * The ways in which editors, Windows, spreadsheets, phones and word processors re-save a text file.
 * Each form is unambiguous.
 */

export interface SavedForm {
  readonly name: string;
  readonly bytes: Buffer;
}

type Change = (text: string) => string;

const utf16be = (text: string): Buffer => Buffer.from(text, 'utf16le').swap16();

const encodings: Readonly<Record<string, (text: string) => Buffer>> = {
  'with a byte order mark': (text) => Buffer.from(`\ufeff${text}`),
  'in Windows UTF-16': (text) => Buffer.from(`\ufeff${text}`, 'utf16le'),
  'in UTF-16 without a byte order mark': (text) => Buffer.from(text, 'utf16le'),
  'in big-endian UTF-16': (text) => utf16be(`\ufeff${text}`),
};

const everywhere: Readonly<Record<string, Change>> = {
  'with Windows line endings': (text) => text.replaceAll('\n', '\r\n'),
  'with classic Mac line endings': (text) => text.replaceAll('\n', '\r'),
  'with mixed line endings': (text) => text.replace('\n', '\r\n'),
  'without a final newline': (text) => text.trimEnd(),
  'with blank lines at the end': (text) => `${text}\n\n`,
  'with a line of spaces at the end': (text) => `${text}   \n`,
  'with a DOS end-of-file character': (text) => `${text}\u001a`,
};

/** As pasted from a web page, a chat or a README. */
const fenced = (language: string): Readonly<Record<string, Change>> => ({
  'in a Markdown code fence': (text) => `\`\`\`${language}\n${text.trimEnd()}\n\`\`\`\n`,
});

const ofJson: Readonly<Record<string, Change>> = {
  indented: (text) => JSON.stringify(JSON.parse(text), null, 4),
  'in one line': (text) => JSON.stringify(JSON.parse(text)),
  'with a comment above': (text) => `// checked on Monday\n${text}`,
  'with comments of other kinds': (text) => `# checked\n/* twice,\n by "two" */ ${text}`,
  'with a trailing comma': (text) => text.replace(/\s*[\]}]\s*$/, ',$&'),
  'with non-breaking spaces': (text) =>
    JSON.stringify(JSON.parse(text), null, 2).replace(/^ +/gm, (spaces) =>
      '\u00a0'.repeat(spaces.length),
    ),
  'with curly quotes': (text) => (text.includes('\\') ? text : text.replace(/"([^"]*)"/g, '“$1”')),
};

const ofSettings: Readonly<Record<string, Change>> = {
  'with its numbers as strings': (text) => text.replace(/(?<=":\s*)\d+(?=\s*[,}\n])/g, '"$&"'),
};

const ofYaml: Readonly<Record<string, Change>> = {
  'with a comment above': (text) => `# проверено\n${text}`,
  'with a document start marker': (text) => `---\n${text}`,
  'with trailing spaces': (text) => text.replace(/$/gm, '  ').trimEnd(),
  'with a non-breaking space after a key': (text) => text.replace(/: /, ':\u00a0'),
  'with a tab before a key': (text) => text.replace(/^ {2}(?=\w)/m, '\t'),
  'with tabs before all keys': (text) =>
    text.replace(/^(?: {2})+/gm, (in_) => '\t'.repeat(in_.length / 2)),
  'with its numbers in quotes': (text) => text.replace(/(?<=: )\d+$/gm, '"$&"'),
};

const changes = {
  text: fenced(''),
  lines: {},
  table: fenced('csv'),
  json: { ...fenced('json'), ...ofJson, ...ofSettings },
  records: { ...fenced('json'), ...ofJson },
  yaml: { ...fenced('yaml'), ...ofYaml },
};

/** Returns the text itself, and every re-saved form that differs from it. */
export function savedAgain(text: string, kind: keyof typeof changes): SavedForm[] {
  const forms = Object.entries({ ...everywhere, ...changes[kind] }).map(([name, change]) => ({
    name,
    bytes: Buffer.from(change(text)),
  }));
  const encoded = Object.entries(encodings).map(([name, encode]) => ({
    name,
    bytes: encode(text),
  }));
  return [...encoded, ...forms].filter(({ bytes }) => !bytes.equals(Buffer.from(text)));
}
