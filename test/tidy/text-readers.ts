/**
 * Finds package code that reads files or standard input. User-supplied text must go through
 * `packages/platform/src/text.ts`, which handles the encodings of Windows, spreadsheets and
 * editors.
 */
import { type SourceFile, type SyntaxNode, textAt } from './sources.ts';

const readers = /^(fs\.|promises\.)?(readFile|readFileSync|readInput|createReadStream)$/;
/** These functions return bytes, which must be decoded with `decodeText`. */
const byteReaders = /^(\(?await )?(readFileOrFail|allBytes)\(/;

const fileReaders = /\b(readTextFile|readTextOrFail|readLoginFile|readInPlaceFile)\b/;

/**
 * Detects strict parsing of a user's file instead of `parseEditedJson`, `parseYaml` or
 * `yamlDocumentIn`.
 */
export const readsStrictly = (node: SyntaxNode, source: SourceFile): boolean =>
  node.type === 'CallExpression' &&
  /^(JSON\.parse|parseJson|parseDocument)$/.test(textAt(source, node.callee)) &&
  fileReaders.test(source.text);

/** Detects code that reads text without the shared reader. */
export function readsText(node: SyntaxNode, source: SourceFile): boolean {
  if (node.type === 'MemberExpression') {
    const text = textAt(source, node);
    const isDecoded = textAt(source, node.property) === 'toString' && byteReaders.test(text);
    return isDecoded || text === 'process.stdin';
  }
  return node.type === 'CallExpression' && readers.test(textAt(source, node.callee));
}
