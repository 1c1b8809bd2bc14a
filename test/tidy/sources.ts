/**
 * Loads the repository's files and syntax trees for the tidy test.
 *
 * It walks the directories instead of using git, so it also works in a plain copy.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseAst } from 'rolldown/parseAst';
import { checkout } from '../docs/checkout.ts';

/** Generated files and third-party data. */
const skipped = new Set([
  'node_modules',
  'dist',
  '.git',
  '.turbo',
  '.cairn',
  'coverage',
  'data',
  'test-results',
]);

function walk(folder: string): string[] {
  return readdirSync(join(checkout, folder), { withFileTypes: true }).flatMap((entry) => {
    const path = folder === '' ? entry.name : `${folder}/${entry.name}`;
    if (!entry.isDirectory()) return [path];
    return skipped.has(entry.name) ? [] : walk(path);
  });
}

/** Paths relative to the repository root, with forward slashes. */
export const allFiles: readonly string[] = walk('').sort();

export const textOf = (path: string): string => readFileSync(join(checkout, path), 'utf8');

/** A syntax tree node. Its other properties are inspected with `typeof`. */
export interface SyntaxNode {
  readonly type: string;
  readonly start: number;
  readonly end: number;
  readonly [key: string]: unknown;
}

export interface SourceFile {
  readonly path: string;
  readonly text: string;
  readonly lines: readonly string[];
  readonly tree: SyntaxNode;
}

function sourceOf(path: string): SourceFile {
  const text = textOf(path);
  const [, lang] = /\.(ts|tsx|js)$/.exec(path) as unknown as [string, 'ts' | 'tsx' | 'js'];
  let tree: object | undefined;
  return {
    path,
    text,
    lines: text.split('\n'),
    // Parsing every file takes seconds, and several tests need only the text.
    get tree() {
      tree ??= parseAst(text.replace(/^#!/, '//'), { lang });
      return tree as SyntaxNode;
    },
  };
}

export const sources: readonly SourceFile[] = allFiles
  .filter((path) => /\.(tsx?|js)$/.test(path) && !path.endsWith('.d.ts'))
  .map(sourceOf);

const isNode = (value: unknown): value is SyntaxNode =>
  typeof value === 'object' && value !== null && typeof Reflect.get(value, 'type') === 'string';

interface NodeWithParent {
  readonly node: SyntaxNode;
  readonly parent: SyntaxNode | null;
}

/** Caches each tree's nodes, because most rules visit every tree and walking is slow. */
const walked = new WeakMap<SyntaxNode, readonly NodeWithParent[]>();

function nodesOf(tree: SyntaxNode): readonly NodeWithParent[] {
  const known = walked.get(tree);
  if (known !== undefined) return known;
  const found: NodeWithParent[] = [];
  const add = (node: SyntaxNode, parent: SyntaxNode | null): void => {
    found.push({ node, parent });
    for (const key in node) {
      const value = node[key];
      if (isNode(value)) add(value, node);
      else if (Array.isArray(value)) for (const child of value) if (isNode(child)) add(child, node);
    }
  };
  add(tree, null);
  walked.set(tree, found);
  return found;
}

/** Visits every node with its parent, in preorder. */
export function visit(
  tree: SyntaxNode,
  see: (node: SyntaxNode, parent: SyntaxNode | null) => void,
): void {
  for (const { node, parent } of nodesOf(tree)) see(node, parent);
}

/** Returns a node's source text, or an empty string if there is no node. */
export function textAt(source: SourceFile, node: unknown): string {
  return isNode(node) ? source.text.slice(node.start, node.end) : '';
}

export const lineAt = ({ text }: SourceFile, offset: number): number =>
  text.slice(0, offset).split('\n').length;

export const isPackageSource = (path: string): boolean =>
  /^packages\/(integrations\/)?[a-z]+\/src\//.test(path);
