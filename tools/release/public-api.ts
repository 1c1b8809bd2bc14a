/**
 * Lists the names that an application can reach from the published entry points, and finds the
 * recorded names that have disappeared.
 *
 * A name is identified by its path from an export, so internal types can be renamed freely. A path
 * looks through unions, arrays, promises and iterators. Its steps are separated by spaces:
 *
 *   connect         an exported value, or a property
 *   <Receipt>       an exported type
 *   () and (0)      the result of a call or a constructor, and its first parameter
 *   "NO_LEADER"     a member of a union of strings
 */
import {
  type Checker,
  type Symbol as Declared,
  SignatureKind,
  SymbolFlags,
  type Type,
} from 'typescript/sync';
import { INTERNAL_CONSTRUCTORS, isOwn, withPublishedModules } from './entry-points.ts';

/** A module or a type, with the steps that lead on from it. */
interface ApiNode {
  readonly steps: () => readonly Step[];
}
type Step = readonly [name: string, targets: readonly ApiNode[]];

class TypeGraph {
  readonly #checker: Checker;
  readonly #nodes = new Map<number, readonly ApiNode[]>();

  constructor(checker: Checker) {
    this.#checker = checker;
  }

  exportsOf(module: Declared): Step[] {
    const checker = this.#checker;
    return checker.getExportsOfModule(module).flatMap((exported) => {
      const { name, flags } = exported;
      const symbol = flags & SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
      const steps: Step[] = [];
      if (symbol.flags & SymbolFlags.Type) {
        steps.push([`<${name}>`, this.#nodesOf(checker.getDeclaredTypeOfSymbol(symbol))]);
      }
      // A class that is exported with `export type` is not a property of the module.
      const value = checker.getPropertyOfType(checker.getTypeOfSymbol(module)!, name);
      if (value !== undefined) steps.push([name, this.#nodesOf(checker.getTypeOfSymbol(symbol))]);
      return steps;
    });
  }

  #nodesOf(type: Type | undefined): readonly ApiNode[] {
    if (type === undefined) return [];
    if (!this.#nodes.has(type.id)) {
      // A recursive type, such as a JSON value, contains itself.
      this.#nodes.set(type.id, []);
      this.#nodes.set(type.id, this.#unwrap(type));
    }
    return this.#nodes.get(type.id)!;
  }

  #unwrap(type: Type): readonly ApiNode[] {
    const inside = (types: readonly Type[]) => types.flatMap((each) => this.#nodesOf(each));
    if (type.isUnionType() || type.isIntersectionType()) return inside(type.getTypes());
    if (type.isStringLiteralType()) {
      return /^[\w-]+$/.test(type.value) ? [{ steps: () => [[`"${type.value}"`, []]] }] : [];
    }
    if (!type.isObjectType()) return [];
    const symbol = type.getSymbol();
    // The results of `Pick` and `Omit` are anonymous types of the standard library.
    if (symbol === undefined || (!isOwn(symbol) && symbol.name !== '__type')) {
      return type.isTypeReference() ? inside(this.#checker.getTypeArguments(type)) : [];
    }
    let steps: readonly Step[] | undefined;
    return [{ steps: () => (steps ??= this.#membersOf(type, symbol.name)) }];
  }

  #membersOf(type: Type, typeName: string): Step[] {
    const checker = this.#checker;
    const typeOf = (symbol: Declared) => this.#nodesOf(checker.getTypeOfSymbol(symbol));
    const steps = checker
      .getPropertiesOfType(type)
      .filter((each) => isOwn(each) && /^(?!__|prototype$)[\w-]+$/.test(each.name))
      .map((each): Step => [each.name, typeOf(each)]);
    if (INTERNAL_CONSTRUCTORS.includes(typeName)) return steps;
    for (const kind of [SignatureKind.Call, SignatureKind.Construct]) {
      for (const signature of checker.getSignaturesOfType(type, kind)) {
        steps.push(['()', this.#nodesOf(checker.getReturnTypeOfSignature(signature))]);
        steps.push(...signature.getParameters().map((each, at): Step => [`(${at})`, typeOf(each)]));
      }
    }
    return steps;
  }
}

/** Calls `use` with the entry points of a checkout, while the compiler is running. */
function withEntryPoints<T>(checkout: string, use: (entries: readonly Step[]) => T): T {
  return withPublishedModules(checkout, (checker, modules) => {
    const graph = new TypeGraph(checker);
    return use(
      [...modules].map(([name, module]) => {
        const steps = graph.exportsOf(module);
        return [name, [{ steps: () => steps }]];
      }),
    );
  });
}

/**
 * Lists the members of each type under the shortest path to that type. The fields of a parameter are
 * always listed, because calls that share a type of options today may not do so tomorrow.
 */
export function listPaths(checkout: string): string[] {
  return withEntryPoints(checkout, (entries) => {
    const queue = [...entries];
    const visited = new Set<ApiNode>();
    for (const [path, nodes] of queue) {
      for (const node of nodes) {
        const isNew = !visited.has(node);
        if (!isNew && !/\d\)$/.test(path)) continue;
        visited.add(node);
        const steps = node.steps().toSorted(([one], [other]) => (one < other ? -1 : 1));
        for (const [name, targets] of steps) queue.push([`${path} ${name}`, isNew ? targets : []]);
      }
    }
    return [...new Set(queue.slice(entries.length).map(([path]) => path))].sort();
  });
}

/** Returns the paths that lead nowhere, each up to its first missing step. */
export function findMissing(checkout: string, paths: readonly string[]): string[] {
  return withEntryPoints(checkout, (entries) => {
    const missing = paths.flatMap((path) => {
      const names = path.split(' ');
      let nodes: readonly ApiNode[] = [{ steps: () => entries }];
      for (const [at, wanted] of names.entries()) {
        const found = nodes.flatMap((node) => node.steps()).filter(([name]) => name === wanted);
        if (found.length === 0) return [names.slice(0, at + 1).join(' ')];
        nodes = found.flatMap(([, targets]) => targets);
      }
      return [];
    });
    return [...new Set(missing)];
  });
}

/** Writes the paths that differ only in their last step as one line: `PARENT: STEP STEP`. */
export function formatPaths(paths: readonly string[]): string {
  const lines = new Map<string, string>();
  for (const path of paths) {
    const parent = path.slice(0, path.lastIndexOf(' '));
    lines.set(parent, (lines.get(parent) ?? `${parent}:`) + path.slice(parent.length));
  }
  return [...lines.values(), ''].join('\n');
}

export function parsePaths(text: string): string[] {
  return [...text.matchAll(/^([^#\n].*): (.*)$/gm)].flatMap(([, parent, steps]) =>
    steps!.split(' ').map((step) => `${parent} ${step}`),
  );
}
