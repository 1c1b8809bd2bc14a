/**
 * Makes rendering tolerate page translators, reader modes and other extensions, which replace text
 * nodes with their own elements and wrap, add or remove nodes. Preact would otherwise keep updating
 * detached text nodes, and fail when siblings are not where it expects them.
 *
 * Preact is therefore never given a text node that can change. Each element receives its entire
 * text through `textContent`, which also overwrites whatever an extension put there. New elements
 * are inserted relative to the current position of their sibling.
 */
import { options, type VNode } from 'preact';

type Child = unknown;
type Props = Record<string, unknown> & { children?: Child };

const isText = (child: Child): child is string | number | bigint =>
  ['string', 'number', 'bigint'].includes(typeof child);

const isNothing = (child: Child): boolean => child == null || typeof child === 'boolean';

/** Elements that must not be translated, because they hold bytes, names, commands or user data. */
const verbatimElements: ReadonlySet<unknown> = new Set(['code', 'pre']);

/** Returns the combined text of the children, or null unless all of them are text. */
function textIn(children: Child): string | null {
  const all = (Array.isArray(children) ? children : [children]).filter((one) => !isNothing(one));
  return all.length > 0 && all.every(isText) ? all.join('') : null;
}

/** Preact calls this hook for every new element, and for every text node that has siblings. */
function replaceTextNodes(vnode: VNode): void {
  const { type } = vnode as { type: unknown };
  if (type === null) return wrapTextNode(vnode);
  if (typeof type !== 'string') return;
  const props = vnode.props as Props;
  const text = textIn(props.children);
  if (text !== null) {
    delete props.children;
    // Preact does not set properties on SVG elements.
    if (type === 'text') vnode.ref = (element: Element | null) => setText(element, text);
    else props.textContent = text;
  }
  if (verbatimElements.has(type)) props.translate ??= false;
  // SVG does not render the HTML elements that a translator would insert into its text.
  if (type === 'svg') props.translate = 'no';
}

function setText(element: Element | null, text: string): void {
  if (element !== null && element.textContent !== text) element.textContent = text;
}

/**
 * Wraps a text node in a span, except for whitespace, which is static and which extensions ignore.
 */
function wrapTextNode(vnode: VNode): void {
  const text = String(vnode.props);
  if (text.trim() !== '') Object.assign(vnode, { type: 'span', props: { textContent: text } });
}

/** The parent into which Preact inserted each node. */
const parents = new WeakMap<Node, Node>();

/** Returns the child of `parent` that now contains `node`, or null if the node was removed. */
function childContaining(parent: Node, node: Node | null): Node | null {
  let child = node;
  while (child !== null && child.parentNode !== parent) child = child.parentNode;
  return child;
}

/** Extensions run with their own prototypes, so these patches affect only Preact. */
function patchNodeMethods(): void {
  const { insertBefore } = Node.prototype;
  Node.prototype.insertBefore = function <T extends Node>(this: Node, node: T, next: Node | null) {
    parents.set(node, this);
    return insertBefore.call(this, node, childContaining(this, next)) as T;
  };
  const { get } = Object.getOwnPropertyDescriptor(Node.prototype, 'nextSibling')!;
  Object.defineProperty(Node.prototype, 'nextSibling', {
    get(this: Node) {
      return get!.call(childContaining(parents.get(this) ?? this.parentNode!, this) ?? this);
    },
  });
  // `moveBefore` throws for a removed element. Disabling it makes Preact use `insertBefore`.
  Object.assign(Element.prototype, { moveBefore: undefined });
}

export function supportPageTranslation(): void {
  const { vnode: before } = options;
  options.vnode = (vnode) => {
    replaceTextNodes(vnode);
    before?.(vnode);
  };
  patchNodeMethods();
}
