/** Reads the package layers from their only definition, the diagram on the architecture page. */
import { packageFolders } from '../docs/checkout.ts';
import { textOf } from './sources.ts';

export const packageNames: readonly string[] = [...packageFolders.keys()];

const page = textOf('docs/internals/architecture.md');
const diagram = /```mermaid\nflowchart([\s\S]*?)```/.exec(page)?.[1] ?? '';

/** The packages in each box of the diagram. */
const layers: ReadonlyMap<string, readonly string[]> = new Map(
  Array.from(diagram.matchAll(/subgraph (\w+)\n *(.+)/g), ([, name = '', members = '']) => [
    name,
    members.split('; '),
  ]),
);

/** Each end of an arrow is a package or a box. */
export const arrows = [...diagram.matchAll(/^ *(\w+) --> (.+)$/gm)].flatMap(
  ([, from = '', targets = '']) => targets.split(' & ').map((to) => ({ from, to })),
);

export const packagesAt = (end: string): readonly string[] => layers.get(end) ?? [end];

/** Returns the packages that a package can reach by following the arrows. */
export function allowedImports(name: string): string[] {
  const reached = new Set([name]);
  // A set's iterator also visits the elements that are added during the loop.
  for (const current of reached) {
    const outgoing = arrows.filter(({ from }) => packagesAt(from).includes(current));
    for (const target of outgoing.flatMap(({ to }) => packagesAt(to))) reached.add(target);
  }
  reached.delete(name);
  return [...reached].sort();
}
