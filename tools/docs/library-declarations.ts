/**
 * Reads the signatures and doc comments of the library from the compiler. TypeDoc would do this, but
 * it does not support TypeScript 7.
 *
 * Types are shown as they are written in the source, because the compiler would expand their aliases.
 */
import * as ast from 'typescript/ast';
import { type Checker, type Symbol as Declared, SymbolFlags } from 'typescript/sync';
import { INTERNAL_CONSTRUCTORS, isOwn } from '../release/entry-points.ts';

/** An export, or a member of a class or interface. */
export interface Declaration {
  readonly name: string;
  readonly kind: 'function' | 'class' | 'type' | 'value';
  /** The doc comment, as Markdown. */
  readonly description: string;
  readonly examples: readonly string[];
  /** A function's overloads, a value's type, an alias's definition, or the base types. */
  readonly signatures: readonly string[];
  /** Cairn's types that the signatures mention, by the name that they use. */
  readonly references: ReadonlyMap<string, Declared>;
  /** The class or interface that declares this member. */
  readonly owner: string | null;
  /** Null unless this is a class or an interface. */
  readonly members: readonly Declaration[] | null;
}

const LINE_LENGTH_MAX = 100;
/** Longer lists, such as the error codes, have their own pages. */
const LITERALS_MAX = 8;

export const resolveAlias = (checker: Checker, symbol: Declared): Declared =>
  symbol.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;

const resolveNodes = (symbol: Declared): ast.Node[] =>
  symbol.declarations.map((handle) => handle.resolve()!);

export const findSourcePath = (symbol: Declared): string =>
  resolveNodes(symbol)[0]!.getSourceFile().fileName;

function readComment(node: ast.Node): string {
  const commented = ast.isVariableDeclaration(node) ? node.parent.parent : node;
  const leading = commented.getFullText().slice(0, commented.getLeadingTriviaWidth());
  // A comment that is followed by an empty line is the header of the file.
  const [, text = ''] = /\/\*\*((?:(?!\*\/).)*)\*\/\n? *$/s.exec(leading) ?? [];
  return text.replace(/^ *\* ?/gm, '').trim();
}

export const isDeprecated = (symbol: Declared): boolean =>
  resolveNodes(symbol).some((node) => readComment(node).includes('@deprecated'));

/** Returns a type on one line, without comments and without the `readonly` of its fields. */
const formatType = (node: ast.Node): string =>
  node
    .getText()
    .replace(/\/\*.*?\*\/|readonly (?=\w+\??:)/gs, '')
    .replace(/\s+/g, ' ')
    .replace(/^\| |(?<=[(<[]) |,? (?=[)>\]])|;(?= })/g, '');

const isCallable = (node: ast.Node) =>
  ast.isFunctionDeclaration(node) ||
  ast.isArrowFunction(node) ||
  ast.isMethodDeclaration(node) ||
  ast.isMethodSignatureDeclaration(node) ||
  ast.isConstructorDeclaration(node);

/** Formats the signatures of one declaration, and collects the types that they mention. */
class SignatureReader {
  readonly references = new Map<string, Declared>();
  readonly #checker: Checker;

  constructor(checker: Checker) {
    this.#checker = checker;
  }

  read(name: string, node: ast.Node): string[] {
    if (ast.isClassDeclaration(node) || ast.isInterfaceDeclaration(node)) {
      const bases = [...(node.heritageClauses ?? [])].flatMap(({ types }) => [...types]);
      return bases.map((base) => this.#readWritten(base));
    }
    if (ast.isTypeAliasDeclaration(node)) return [this.#readAlias(node)];
    if (!isCallable(node)) return [this.#readType(node)];
    const parameters = [...node.parameters].map((parameter) => this.#readParameter(parameter));
    const generics = node.typeParameters
      ? `<${[...node.typeParameters].map(formatType).join(', ')}>`
      : '';
    const result = node.type === undefined ? '' : `: ${this.#readWritten(node.type)}`;
    const format = (list: string) => `${name}${generics}(${list})${result}`;
    const line = format(parameters.join(', '));
    return [line.length <= LINE_LENGTH_MAX ? line : format(`\n  ${parameters.join(',\n  ')},\n`)];
  }

  /** Hides brands, and spells out a union that is derived from a private constant. */
  #readAlias(node: ast.TypeAliasDeclaration): string {
    const written = formatType(node.type);
    const [, unbranded] = /^Branded<(\w+)/.exec(written) ?? [];
    if (unbranded !== undefined) return unbranded;
    const type = this.#checker.getTypeFromTypeNode(node.type);
    if (!written.includes('typeof') || !type?.isUnionType()) return this.#readWritten(node.type);
    const literals = type.getTypes().map((each) => this.#checker.typeToString(each));
    const shown = literals.length > LITERALS_MAX ? [...literals.slice(0, 3), '...'] : literals;
    return shown.join(' | ').replaceAll('"', "'");
  }

  #readParameter(parameter: ast.ParameterDeclaration): string {
    const { name, dotDotDotToken, questionToken, initializer } = parameter;
    const label = `${dotDotDotToken ? '...' : ''}${formatType(name)}`;
    return `${label}${questionToken || initializer ? '?' : ''}: ${this.#readType(parameter)}`;
  }

  #readType(node: ast.Node & { readonly type?: ast.Node | undefined }): string {
    if (node.type !== undefined) return this.#readWritten(node.type);
    return this.#checker.typeToString(this.#checker.getTypeAtLocation(node)!);
  }

  #readWritten(type: ast.Node): string {
    this.#collectReferences(type);
    return formatType(type);
  }

  #collectReferences(node: ast.Node): void {
    const mentioned = ast.isIdentifier(node) && this.#checker.getSymbolAtLocation(node);
    const symbol = mentioned && resolveAlias(this.#checker, mentioned);
    const named = SymbolFlags.Class | SymbolFlags.Interface | SymbolFlags.TypeAlias;
    // The types of Node.js are not loaded, so `AbortSignal` has no declaration.
    if (symbol && symbol.flags & named && symbol.declarations.length > 0 && isOwn(symbol)) {
      this.references.set(node.getText(), symbol);
    }
    node.forEachChild((child) => this.#collectReferences(child));
  }
}

function classify(node: ast.Node): Declaration['kind'] {
  if (isCallable(node)) return 'function';
  if (ast.isClassDeclaration(node)) return 'class';
  return ast.isInterfaceDeclaration(node) || ast.isTypeAliasDeclaration(node) ? 'type' : 'value';
}

/** Returns the public members, with the inherited ones last. */
function readMembers(checker: Checker, name: string, symbol: Declared): Declaration[] {
  const constructors = resolveNodes(symbol)
    .flatMap((node) => (ast.isClassDeclaration(node) ? [...node.members] : []))
    .filter((node) => ast.isConstructorDeclaration(node) && !INTERNAL_CONSTRUCTORS.includes(name))
    .map((node) => readNodes(checker, `new ${name}`, [node]));
  const members = checker
    .getPropertiesOfType(checker.getDeclaredTypeOfSymbol(symbol))
    .filter((member) => isOwn(member) && /^[a-z]\w*$/i.test(member.name) && !isDeprecated(member))
    // The compiler does not always keep the members of one declaration in their source order.
    .sort((a, b) => resolveNodes(a)[0]!.pos - resolveNodes(b)[0]!.pos)
    .map((member) => {
      const mark = member.flags & SymbolFlags.Optional ? '?' : '';
      return readNodes(checker, `${member.name}${mark}`, resolveNodes(member));
    })
    // A field of this type only distinguishes the members of a union.
    .filter(({ signatures }) => signatures[0] !== 'undefined');
  // The compiler's order of inherited members depends on the order of imports.
  const group = ({ owner }: Declaration) => (owner === symbol.name ? '' : (owner ?? ''));
  return [...constructors, ...members.sort((a, b) => group(a).localeCompare(group(b), 'en'))];
}

function readNodes(checker: Checker, name: string, nodes: readonly ast.Node[]): Declaration {
  const [description = '', ...examples] = readComment(nodes[0]!).split(/\s*@example\s*/);
  const shown = nodes
    .map((node) => {
      const value = ast.isVariableDeclaration(node) ? node.initializer : undefined;
      return value !== undefined && isCallable(value) ? value : node;
    })
    // The implementation that follows overloads cannot be called.
    .filter((node, index) => index === 0 || !('body' in node && node.body));
  const reader = new SignatureReader(checker);
  const signatures = shown.flatMap((node) => reader.read(name, node));
  const { references } = reader;
  const { parent } = nodes[0]!;
  const isMember = ast.isClassDeclaration(parent) || ast.isInterfaceDeclaration(parent);
  const owner = isMember ? (parent.name?.getText() ?? null) : null;
  return {
    name,
    owner,
    kind: classify(shown[0]!),
    description,
    examples,
    signatures,
    references,
    members: null,
  };
}

export function readDeclaration(checker: Checker, name: string, symbol: Declared): Declaration {
  const hasMembers = symbol.flags & (SymbolFlags.Class | SymbolFlags.Interface);
  const members = hasMembers ? readMembers(checker, name, symbol) : null;
  return { ...readNodes(checker, name, resolveNodes(symbol)), members };
}
