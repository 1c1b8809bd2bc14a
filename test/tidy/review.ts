/**
 * `npm run review`: lists long lines, functions and files, which no test rejects. Pass a path
 * prefix to limit the output.
 */
import { parseArgs } from 'node:util';
import { longFunctions } from './functions.ts';
import { lineAt, type SourceFile, sources, visit } from './sources.ts';

const CODE_WIDTH_MAX = 110;
const COMMENT_WIDTH_MAX = 100;
const FUNCTION_LINES_MAX = 70;
const FILE_LINES_MAX = 600;
/** Long string and regular expression literals are exempt from the line length. */
const LITERAL_LENGTH_MIN = 40;

function linesOfLiterals(source: SourceFile): Set<number> {
  const lines = new Set<number>();
  visit(source.tree, ({ type, start, end }) => {
    if (!/^(Literal|TemplateLiteral|RegExpLiteral)$/.test(type)) return;
    if (end - start < LITERAL_LENGTH_MIN) return;
    for (let at = lineAt(source, start); at <= lineAt(source, end); at++) lines.add(at);
  });
  return lines;
}

const isTooWide = (line: string): boolean =>
  line.length > (/^\s*(\/?\*|\/\/)/.test(line) ? COMMENT_WIDTH_MAX : CODE_WIDTH_MAX);

function wideLines(source: SourceFile): string[] {
  const numbers = source.lines.flatMap((line, at) => (isTooWide(line) ? [at + 1] : []));
  const literals = numbers.length === 0 ? new Set() : linesOfLiterals(source);
  return numbers.filter((at) => !literals.has(at)).map((at) => `${source.path}:${at}`);
}

const { positionals } = parseArgs({ allowPositionals: true });
const chosen = sources.filter(({ path }) => path.startsWith(positionals[0] ?? ''));
const lists: Readonly<Record<string, readonly string[]>> = {
  [`Lines over ${CODE_WIDTH_MAX} columns, comments over ${COMMENT_WIDTH_MAX}`]:
    chosen.flatMap(wideLines),
  [`Functions over ${FUNCTION_LINES_MAX} lines`]: chosen
    .flatMap((source) => longFunctions(source, FUNCTION_LINES_MAX))
    .map(({ place, lines }) => `${place} (${lines})`),
  [`Files over ${FILE_LINES_MAX} lines`]: chosen
    .filter(({ lines }) => lines.length - 1 > FILE_LINES_MAX)
    .map(({ path, lines }) => `${path} (${lines.length - 1})`),
};

for (const [title, places] of Object.entries(lists)) {
  process.stdout.write(
    `${title}: ${places.length}\n${places.map((each) => `  ${each}\n`).join('')}`,
  );
}
