/** Generates the library reference: one page for each entry point, without deprecated exports. */
import { readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import type { Checker, Symbol as Declared } from 'typescript/sync';
import { checkout } from '../checkout.ts';
import { withPublishedModules } from '../release/entry-points.ts';
import {
  type Declaration,
  findSourcePath,
  isDeprecated,
  readDeclaration,
  resolveAlias,
} from './library-declarations.ts';
import { code, generatedNote, table } from './markdown.ts';

const DIRECTORY = 'docs/reference';
const GUIDE = '../../packages/client/README.md';

const introductions: Readonly<Record<string, string>> = {
  client: `Use this page to look up the calls, options and results of the client library. The [guide](${GUIDE})
has complete programs. Start with [\`connect\`](#connect), which returns a [\`Client\`](#client). Most calls are methods of
[\`ChannelClient\`](#channelclient), and fail with one of the [error codes](errors.md).

The other entry points are for [verification](library-verification.md), [testing](library-testing.md) and
[administration](library-administration.md). Each entry point exports all the types that its signatures use.
Most [supporting types](#supporting-types) are only summarized, with links to their declarations.
Deprecated exports keep working, but are not listed.`,
  'client/administration': `Use this page to look up the fields of a channel's status, and the functions on which the CLI is built.
Most of these functions need a message bus, which the library does not provide, so
applications should use [\`createChannel\`](library.md#clientcreatechannel), [\`listChannels\`](library.md#clientlistchannels)
and [\`channelStatus\`](library.md#clientchannelstatus) on a client. The functions that need a bus are only summarized, with links
to their declarations.`,
  'client/verification': `Use this entry point to verify proofs and blocks without a connection to NATS. It also runs in browsers.
Start with [\`verifyProof\`](#verifyproof) or [\`LightClient\`](#lightclient). [Prove a transaction](../guides/audit.md)
explains what a proof shows.`,
  testing: `Use this package to test an application against an in-process ledger. The
[guide](${GUIDE}#test-your-application) shows how to install it.`,
};

const sectionTitles = {
  function: 'Functions',
  class: 'Classes',
  type: 'Types',
  value: 'Constants',
};
const SUPPORTING = 'Supporting types';

/**
 * Applications rarely import a supporting type, and cannot call most of the administration entry
 * point, so those entries get one line each. These exceptions get a full section.
 */
const DETAILED = new Set([
  // Applications call these functions, or pass or receive these types.
  'channelStatus',
  'clusterStatus',
  'ChannelSettings',
  'ChannelStatus',
  'ChannelWish',
  'ClusterStatus',
  'FetchHistory',
  'MemberState',
  'MemberStatus',
  'NatsTls',
  'OrdererStatus',
  'Policies',
  'Problem',
  'ProblemCode',
  'RejectionError',
  'TransactionState',
  // The NATS reference relies on these types for the format of its replies.
  'InfoDelay',
  'InfoMember',
  'InfoMembershipChange',
  'InfoProblem',
  'InfoFence',
  'InfoRecovery',
  'InfoUnread',
  'JoinReply',
]);

/** `ChannelClient` uses these classes for its caller, and no guide needs them. */
const SUMMARIZED = new Set(['BlockVerifier', 'ChannelPin']);

interface Entry {
  readonly symbol: Declared;
  readonly file: string;
  readonly section: string;
  readonly declaration: Declaration;
}

const toFileName = (entryPoint: string): string =>
  entryPoint === 'client' ? 'library.md' : `library-${entryPoint.replace('client/', '')}.md`;

const isMethod = ({ kind }: Declaration): boolean => kind === 'function';

const isDetailed = ({ file, section, declaration }: Entry): boolean =>
  DETAILED.has(declaration.name) ||
  (section !== SUPPORTING &&
    file !== toFileName('client/administration') &&
    !SUMMARIZED.has(declaration.name));

const linkSource = (name: string, symbol: Declared): string =>
  `[${code(name)}](${relative(join(checkout, DIRECTORY), findSourcePath(symbol))})`;

/** Returns a function's first sentence, a class's description, an interface's field names, or an alias's definition. */
function summarize({ kind, description, signatures, members }: Declaration): string {
  if (kind === 'function') return description.replaceAll('\n', ' ').replace(/(?<=\.) .*/, '');
  if (kind === 'class') return description.replaceAll('\n', ' ');
  return (members?.map(({ name }) => name) ?? signatures).map(code).join(', ');
}

/** Assigns each export to one page, followed by the data types that the exports mention. */
function collectEntries(checker: Checker, modules: ReadonlyMap<string, Declared>) {
  const entries = new Map<Declared, Entry>();
  // The main entry point comes first, so a name that it only re-exports ends up on the other page.
  for (const [entryPoint, module] of modules) {
    for (const exported of checker.getExportsOfModule(module)) {
      const symbol = resolveAlias(checker, exported);
      if (isDeprecated(exported) || isDeprecated(symbol)) continue;
      if (findSourcePath(exported).includes('/supporting-types/')) continue;
      const declaration = readDeclaration(checker, exported.name, symbol);
      const section = sectionTitles[declaration.kind];
      // Keeping the entries in page order puts a shared supporting type on the main page.
      entries.delete(symbol);
      entries.set(symbol, { symbol, file: toFileName(entryPoint), section, declaration });
    }
  }
  // The loop also visits the entries that it adds. Outside the main page, those lead into internals.
  for (const { file, section, declaration: user } of entries.values()) {
    if (section === SUPPORTING && file !== toFileName('client')) continue;
    for (const symbol of (user.members ?? [user]).flatMap((each) => [
      ...each.references.values(),
    ])) {
      if (entries.has(symbol)) continue;
      const declaration = readDeclaration(checker, symbol.name, symbol);
      if (declaration.members?.some(isMethod)) continue;
      entries.set(symbol, { symbol, file, section: SUPPORTING, declaration });
    }
  }
  return entries;
}

const paragraphs = (texts: readonly string[]): string =>
  texts
    .filter((text) => text !== '')
    .map((text) => text.trim())
    .join('\n\n');

const codeBlock = (text: string): string => `\`\`\`ts\n${text}\n\`\`\``;

const toAnchor = (heading: string): string =>
  `#${heading
    .toLowerCase()
    .replace(/[^\w ]/g, '')
    .replaceAll(' ', '-')}`;

/** Comments give the path of a page, because an editor cannot resolve a relative link. */
const linkManual = (text: string): string =>
  text.replace(/`(docs\/[\w/-]+\.md)(#[\w-]+)?`/g, (_, path: string, anchor = '') => {
    const [, title] = /^# (.+)/m.exec(readFileSync(join(checkout, path), 'utf8')) ?? [];
    return `[${title}](${relative(DIRECTORY, path)}${anchor})`;
  });

class Page {
  readonly #file: string;
  readonly #entries: ReadonlyMap<Declared, Entry>;

  constructor(file: string, entries: ReadonlyMap<Declared, Entry>) {
    this.#file = file;
    this.#entries = entries;
  }

  render(): string {
    const own = [...this.#entries.values()]
      .filter(({ file }) => file === this.#file)
      .sort((a, b) => a.declaration.name.localeCompare(b.declaration.name, 'en'));
    const sections = [...Object.values(sectionTitles), SUPPORTING]
      .map((title) => ({ title, entries: own.filter(({ section }) => section === title) }))
      .filter(({ entries }) => entries.length > 0);
    // Types are sorted by name, and each signature links to the types that it mentions.
    const contents = sections
      .filter(({ title }) => title !== SUPPORTING && title !== sectionTitles.type)
      .map(
        ({ title, entries }) =>
          `- **${title}:** ${entries.map((each) => this.#link(each)).join(', ')}`,
      );
    const bodies = sections.flatMap(({ title, entries }) => [
      `## ${title}`,
      this.#summaries(entries.filter((each) => !isDetailed(each))),
      ...entries
        .filter(isDetailed)
        .map((each) => this.#section(`### ${this.#heading(each)}`, each.declaration)),
    ]);
    return paragraphs([contents.join('\n'), ...bodies]);
  }

  /** Each line has the anchor that a full section would have, so a link works with either form. */
  #summaries(entries: readonly Entry[]): string {
    const lines = entries.map((entry) => {
      const { symbol, declaration } = entry;
      const anchor = `<a id="${toAnchor(this.#heading(entry)).slice(1)}"></a>`;
      return `- ${anchor}${linkSource(declaration.name, symbol)}: ${summarize(declaration)}`;
    });
    return lines.join('\n');
  }

  /** Anchors ignore case and dots, so `Client.stats` needs a suffix to differ from `ClientStats`. */
  #disambiguate(heading: string, suffix: string): string {
    const isTaken = [...this.#entries.values()].some(
      ({ declaration: { name } }) => name !== heading && toAnchor(name) === toAnchor(heading),
    );
    return isTaken ? `${heading} (${suffix})` : heading;
  }

  #heading({ declaration: { name, kind } }: Entry): string {
    return kind === 'function' ? this.#disambiguate(name, kind) : name;
  }

  #link(entry: Entry): string {
    const file = entry.file === this.#file ? '' : entry.file;
    return `[${code(entry.declaration.name)}](${file}${toAnchor(this.#heading(entry))})`;
  }

  /** An internal interface, such as the message bus, is linked to its source. */
  #linkType(symbol: Declared): string {
    const entry = this.#entries.get(symbol);
    return entry === undefined ? linkSource(symbol.name, symbol) : this.#link(entry);
  }

  /** Formats a type as inline code, in which the names of Cairn's types are links. */
  #inlineType(type: string, { references }: Declaration): string {
    if (references.size === 0) return code(type);
    const parts = type.split(new RegExp(`\\b(${[...references.keys()].join('|')})\\b`));
    const format = (part: string) => {
      const symbol = references.get(part);
      return symbol === undefined ? part.replace(/\S(.*\S)?/, code) : this.#linkType(symbol);
    };
    return parts.map(format).join('');
  }

  #section(heading: string, declaration: Declaration): string {
    const { name, kind, description, examples, signatures, references, members } = declaration;
    const text = [description, ...examples.map(codeBlock)];
    if (members !== null)
      return paragraphs([heading, ...text, ...this.#body(declaration, members)]);
    const prefix = { function: '', class: '', type: `type ${name} = `, value: `const ${name}: ` }[
      kind
    ];
    // The source may know a type by another name than the exported one.
    const rename = (word: string) => {
      const symbol = references.get(word);
      return (symbol && this.#entries.get(symbol)?.declaration.name) ?? word;
    };
    const signature = codeBlock(prefix + signatures.join('\n').replace(/\w+/g, rename));
    const links = [...references.values()].map((symbol) => this.#linkType(symbol));
    return paragraphs([
      heading,
      signature,
      ...text,
      links.length > 0 ? `See ${links.join(', ')}.` : '',
    ]);
  }

  /** Describes only the type's own members, and links to the types that describe the others. */
  #body(declaration: Declaration, members: readonly Declaration[]): string[] {
    const { name, signatures, references } = declaration;
    const bases = [...references.values()].map((symbol) => this.#entries.get(symbol));
    const isExported = bases.every((base) => base !== undefined && base.section !== SUPPORTING);
    if (signatures.length === 0 || name.endsWith('Options') || !isExported) {
      const own = members.filter((member) => this.#findOwner(name, member) === undefined);
      return [...this.#members(name, own), this.#inherited(name, members)];
    }
    const links = signatures.map((base) => this.#inlineType(base, declaration));
    const own = members.filter(({ owner }) => owner === name);
    return [`Extends ${links.join(' and ')}.`, ...this.#members(name, own)];
  }

  /** Returns the other entry whose table describes a field of the type `name`, if there is one. */
  #findOwner(name: string, member: Declaration): Entry | undefined {
    if (member.owner === name || isMethod(member)) return undefined;
    return [...this.#entries.values()].find(
      (entry) =>
        entry.declaration.name === member.owner &&
        isDetailed(entry) &&
        entry.declaration.members?.some(
          (other) => other.name === member.name && other.description === member.description,
        ),
    );
  }

  /** Names every inherited field, because a type may inherit only some fields of its base. */
  #inherited(name: string, members: readonly Declaration[]): string {
    const fieldsByOwner = new Map<Entry, string[]>();
    for (const member of members) {
      const owner = this.#findOwner(name, member);
      if (owner) fieldsByOwner.set(owner, [...(fieldsByOwner.get(owner) ?? []), code(member.name)]);
    }
    const lists = [...fieldsByOwner].map(
      ([owner, fields]) => `${fields.join(', ')} from ${this.#link(owner)}`,
    );
    return lists.length === 0 ? '' : `Inherits ${lists.join(', and ')}.`;
  }

  #members(owner: string, members: readonly Declaration[]): string[] {
    const rows = members
      .filter((member) => !isMethod(member))
      .map((field) => {
        const [type = ''] = field.signatures;
        const shown = field.name.endsWith('?') ? type.replace(/ \| undefined$/, '') : type;
        return [code(field.name), this.#inlineType(shown, field), field.description];
      });
    const methods = members.filter(isMethod);
    const title = ({ name }: Declaration) =>
      name.startsWith('new ') ? name : this.#disambiguate(`${owner}.${name}`, 'method');
    const links = methods.map((method) => `[${code(method.name)}](${toAnchor(title(method))})`);
    return [
      rows.length > 0 ? table(['Field', 'Type', 'Description'], rows) : '',
      links.length > 3 ? `Methods: ${links.join(', ')}` : '',
      ...methods.map((method) => this.#section(`#### ${title(method)}`, method)),
    ];
  }
}

/** Returns the path and the text of each page. */
export function libraryPages(): [string, string][] {
  return withPublishedModules(checkout, (checker, modules) => {
    const entries = collectEntries(checker, modules);
    return [...modules].map(([entryPoint, module]) => {
      const file = toFileName(entryPoint);
      const note = generatedNote(`the exports of ${relative(checkout, findSourcePath(module))}`);
      const body = linkManual(new Page(file, entries).render());
      const text = paragraphs([`# @cairn/${entryPoint}`, introductions[entryPoint] ?? '', body]);
      return [`${DIRECTORY}/${file}`, `${note}${text}\n`];
    });
  });
}

/** Returns the exports and their methods that have no doc comment. */
export function listUndocumented(): string[] {
  return withPublishedModules(checkout, (checker, modules) =>
    [...collectEntries(checker, modules).values()]
      .filter(({ section }) => section !== SUPPORTING)
      .flatMap(({ declaration }) => [declaration, ...(declaration.members ?? []).filter(isMethod)])
      .filter(({ description }) => description === '')
      .map(({ owner, name }) => (owner === null ? name : `${owner}.${name}`)),
  );
}
