/**
 * Finds the types that public signatures use, but that an application cannot import. A project with
 * `declaration: true` fails to compile if it infers such a type.
 *
 * Each entry point must be complete by itself, because the compiler finds names only in the modules
 * that a program imports.
 */

import { isDeprecated, resolveAlias } from '@cairn/tools/docs/library-declarations';
import { INTERNAL_CONSTRUCTORS, isOwn } from '@cairn/tools/release/entry-points';
import * as ast from 'typescript/ast';
import {
  type Checker,
  type Symbol as Declared,
  SignatureKind,
  SymbolFlags,
  type Type,
} from 'typescript/sync';

const NAMED = SymbolFlags.Class | SymbolFlags.Interface | SymbolFlags.TypeAlias;

/** Collects the named types that can be reached from the types that it visits. */
class UsedTypes {
  readonly symbols = new Set<Declared>();
  readonly #checker: Checker;
  readonly #visited = new Set<number>();

  constructor(checker: Checker) {
    this.#checker = checker;
  }

  visitExport(symbol: Declared): void {
    this.#add(symbol);
    if (symbol.flags & SymbolFlags.Value) this.#visitValue(symbol);
  }

  #add(symbol: Declared | undefined): void {
    if (symbol === undefined || !(symbol.flags & NAMED) || this.symbols.has(symbol)) return;
    // The types of Node.js are not loaded, so they have no declarations.
    if (symbol.declarations.length === 0 || !isOwn(symbol)) return;
    this.symbols.add(symbol);
    this.#visitType(this.#checker.getDeclaredTypeOfSymbol(symbol));
  }

  /** Also reads the annotation, because a type forgets its alias when it becomes optional. */
  #visitValue(symbol: Declared): void {
    this.#visitType(this.#checker.getTypeOfSymbol(symbol));
    for (const handle of symbol.declarations) {
      const node: ast.Node & { readonly type?: ast.Node } = handle.resolve()!;
      if (node.type !== undefined) this.#visitAnnotation(node.type);
    }
  }

  #visitAnnotation(node: ast.Node): void {
    const named = ast.isTypeReferenceNode(node) && this.#checker.getSymbolAtLocation(node.typeName);
    if (named) this.#add(resolveAlias(this.#checker, named));
    node.forEachChild((child) => this.#visitAnnotation(child));
  }

  #visitType(type: Type | undefined): void {
    if (type === undefined || this.#visited.has(type.id)) return;
    this.#visited.add(type.id);
    const checker = this.#checker;
    const visitAll = (types: readonly Type[]) => {
      for (const each of types) this.#visitType(each);
    };
    this.#add(type.getAliasSymbol());
    visitAll(type.getAliasTypeArguments());
    if (type.isUnionType() || type.isIntersectionType()) visitAll(type.getTypes());
    if (!type.isObjectType()) return;
    const symbol = type.getSymbol();
    this.#add(symbol);
    if (type.isTypeReference()) visitAll(checker.getTypeArguments(type));
    // The results of `Pick` and `Record` are anonymous types of the standard library.
    if (symbol === undefined || (!isOwn(symbol) && symbol.name !== '__type')) return;
    visitAll(checker.getIndexInfosOfType(type).map(({ valueType }) => valueType));
    for (const member of checker.getPropertiesOfType(type)) {
      if (isOwn(member) && !member.name.includes('#')) this.#visitValue(member);
    }
    if (INTERNAL_CONSTRUCTORS.includes(symbol.name)) return;
    for (const kind of [SignatureKind.Call, SignatureKind.Construct]) {
      for (const signature of checker.getSignaturesOfType(type, kind)) {
        this.#visitType(checker.getReturnTypeOfSignature(signature));
        for (const parameter of signature.getParameters()) this.#visitValue(parameter);
      }
    }
  }
}

export const listExports = (checker: Checker, module: Declared): Declared[] =>
  checker.getExportsOfModule(module).map((each) => resolveAlias(checker, each));

/** Returns the types that these exports use, except for the deprecated internals. */
export function listUsedTypes(checker: Checker, exports: readonly Declared[]): Declared[] {
  const used = new UsedTypes(checker);
  for (const symbol of exports) if (!isDeprecated(symbol)) used.visitExport(symbol);
  return [...used.symbols];
}
