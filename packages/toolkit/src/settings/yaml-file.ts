/** Parses hand-written YAML: orderer settings, channel definitions and configuration changes. */

import {
  isNode,
  Lexer,
  LineCounter,
  Parser,
  parseDocument,
  Scalar,
  visit,
  YAMLParseError,
} from 'yaml';
import type { z } from 'zod';
import { isGroupedNumber } from '../compat/lenient-values.ts';
import { withPlainIndents, withPlainSpaces } from '../compat/yaml-whitespace.ts';
import { describeIssues, type LocationOf } from './issues.ts';
import { validateSettings } from './validate.ts';

/** The parser recurses for each level, and V8 can abort the process when the stack runs out. */
const DEPTH_MAX = 100;

/** Returns the offset at which the nesting exceeds `DEPTH_MAX`, or null if it never does. */
function findExcessiveDepth(text: string): number | null {
  const parser = new Parser();
  for (const lexeme of new Lexer().lex(text)) {
    Array.from(parser.next(lexeme));
    if (parser.stack.length > DEPTH_MAX) return parser.offset;
  }
  return null;
}

/**
 * Parses a document with its comments, so that it can be rewritten. Check `errors` on the result.
 */
export function yamlDocumentIn(text: string, lineCounter = new LineCounter()) {
  const plain = withPlainSpaces(text);
  const options = { lineCounter, prettyErrors: false };
  const end = findExcessiveDepth(plain);
  if (end === null) return parseDocument(withPlainIndents(plain), options);
  const document = parseDocument(plain.slice(0, end), options);
  const message = `Values are nested too deeply (the limit is about ${DEPTH_MAX} levels)`;
  document.errors.unshift(new YAMLParseError([end, end], 'IMPOSSIBLE', message));
  return document;
}

/**
 * Returns a function that finds the line of a value, or of its nearest existing parent. It also
 * works for JSON, which is valid YAML.
 */
export function linesOfValues(text: string): LocationOf {
  const lineCounter = new LineCounter();
  const document = yamlDocumentIn(text, lineCounter);
  return (path) => {
    for (let length = path.length; length > 0; length--) {
      const node = document.getIn(path.slice(0, length), true);
      if (isNode(node) && node.range) return `line ${lineCounter.linePos(node.range[0]).line}`;
    }
    return undefined;
  };
}

/**
 * Parses YAML, and rejects an empty document. The parser limits alias expansion, and tags create
 * only plain data.
 */
export function parseYaml(
  path: string,
  text: string,
  createError: (message: string) => Error,
): unknown {
  const lineCounter = new LineCounter();
  const document = yamlDocumentIn(text, lineCounter);
  const [first] = document.errors;
  if (first !== undefined) {
    const { line, col } = lineCounter.linePos(first.pos[0]);
    throw createError(`${path} is not YAML: line ${line}, column ${col}: ${first.message}.`);
  }
  if (document.contents === null) throw createError(`${path} is empty.`);
  visit(document, {
    Scalar: (_, node) => {
      const ambiguity = node.type === Scalar.PLAIN ? findAmbiguity(node) : null;
      if (ambiguity === null) return;
      const { line } = lineCounter.linePos(node.range?.[0] ?? 0);
      throw createError(`${path}, line ${line}: ${ambiguity}`);
    },
  });
  try {
    return document.toJS();
  } catch (error) {
    // The parser resolves aliases only at this step, and treats a value such as *.example.com as an
    // alias.
    throw createError(
      `${path} is not YAML: ${(error as Error).message}. Quote a value that begins with *.`,
    );
  }
}

/** Values that take precedence over those in a file, such as environment variables. */
export interface SettingOverrides {
  readonly apply: (file: unknown) => unknown;
  /** Names the source of an overridden value. */
  readonly locationOf: LocationOf;
}

/** Parses and validates the text. The error's message has the location of each problem. */
export function parseYamlFile<Schema extends z.ZodType>(
  path: string,
  text: string,
  schema: Schema,
  createError: (message: string) => Error,
  overrides?: SettingOverrides,
): z.output<Schema> {
  const file = parseYaml(path, text, createError);
  const { data, error } = validateSettings(schema, overrides ? overrides.apply(file) : file);
  if (error === undefined) return data;
  const lineOf = linesOfValues(text);
  throw createError(
    describeIssues(path, error.issues, (at) => overrides?.locationOf(at) ?? lineOf(at)),
  );
}

/** Returns why YAML might misread an unquoted value, or null if the value is unambiguous. */
function findAmbiguity({ value, comment, source = '' }: Scalar): string | null {
  // YAML would truncate `Shop #1` to `Shop`. A real comment has a space after the `#`.
  if (typeof value === 'string' && /^[^\s#!]/.test(comment ?? '')) {
    return 'YAML treats " #" as the start of a comment. Quote the value, or add a space after the # if it is a comment.';
  }
  if (!isGroupedNumber(source)) return null;
  return `${source} can mean ${value} or ${source.replace('.', '')}. Write the number without the period.`;
}
