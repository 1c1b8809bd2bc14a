/**
 * Where sources of packages read files and standard input. Text that people give is read by
 * `packages/platform/src/text.ts`, which knows how Windows, spreadsheets and editors save it.
 */
import { type SourceFile, type SyntaxNode, textAt } from './sources.ts';

const readers = /^(fs\.|promises\.)?(readFile|readFileSync|createReadStream)$/;
/** These return bytes: text from them is decoded by `decodeText`. */
const byteReaders = /^(\(?await )?(readFileOrFail|allBytes)\(/;

const fileReaders = /\b(readTextFile|readTextOrFail|readLoginFile|readInPlaceFile)\b/;

/** Whether this node parses files of people strictly, instead of with `parseEditedJson`, `parseYaml` or `yamlDocumentIn`. */
export const readsStrictly = (node: SyntaxNode, source: SourceFile): boolean =>
  node.type === 'CallExpression' &&
  /^(JSON\.parse|parseJson|parseDocument)$/.test(textAt(source, node.callee)) &&
  fileReaders.test(source.text);

/** Whether this node reads text in a way of its own. */
export function readsText(node: SyntaxNode, source: SourceFile): boolean {
  if (node.type === 'MemberExpression') {
    const text = textAt(source, node);
    const isDecoded = textAt(source, node.property) === 'toString' && byteReaders.test(text);
    return isDecoded || text === 'process.stdin';
  }
  return node.type === 'CallExpression' && readers.test(textAt(source, node.callee));
}
