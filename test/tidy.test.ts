/**
 * Enforces the conventions that the linter cannot: file headers, import rules, reachability, and
 * consistency between the code and the documentation. `tidy/exceptions.ts` lists the exceptions.
 */

import { existsSync } from 'node:fs';
import { join, posix } from 'node:path';
import { commands } from '@cairn/cli';
import { ordererSettings } from '@cairn/daemon/config';
import { metricNames } from '@cairn/orderer/metrics';
import { postgresMetrics } from '@cairn/postgres';
import { errorCodes } from '@cairn/transport';
import { describe, expect, test } from 'vitest';
import { checkout, packageFolders } from './docs/checkout.ts';
import * as exceptions from './tidy/exceptions.ts';
import {
  importCycles,
  packageOf,
  specifiersIn,
  stringsIn,
  unreachable,
  upwardImports,
} from './tidy/imports.ts';
import { allowedImports, arrows, packageNames, packagesAt } from './tidy/layers.ts';
import {
  allFiles,
  isPackageSource,
  lineAt,
  type SourceFile,
  type SyntaxNode,
  sources,
  textAt,
  textOf,
  visit,
} from './tidy/sources.ts';
import { readsStrictly, readsText } from './tidy/text-readers.ts';

const packageSources = sources.filter(({ path }) => isPackageSource(path));
const pages = allFiles.filter((path) => path.endsWith('.md') && !path.startsWith('test/'));
const manifests = allFiles.filter((path) => posix.basename(path) === 'package.json');
const documentation = pages.map(textOf).join('\n');

/** Returns the path and line of every syntax node that matches. */
function placesOf(
  of: readonly SourceFile[],
  matches: (node: SyntaxNode, source: SourceFile) => boolean,
): string[] {
  const found: string[] = [];
  for (const source of of) {
    visit(source.tree, (node) => {
      if (matches(node, source)) found.push(`${source.path}:${lineAt(source, node.start)}`);
    });
  }
  return found;
}

/** Returns the identifiers and complete strings of a file, but no words from its comments. */
function namesIn(source: SourceFile): ReadonlySet<unknown> {
  const names = new Set<unknown>();
  visit(source.tree, ({ name, value }) => void names.add(name ?? value));
  return names;
}

const fileOf = (place: string): string => place.replace(/:\d+$/, '');

describe('source files', () => {
  test('start with a comment, unless they are tests', () => {
    const helpers = sources.filter(
      ({ path }) => path.endsWith('.ts') && !path.endsWith('.test.ts'),
    );
    const bare = helpers.filter(({ text }) => !/^(#!.*\n)?\/\*\*/.test(text));
    expect(bare.map(({ path }) => path)).toEqual([]);
  });

  test('contain no to-do markers and no focused tests', () => {
    const words = new RegExp(['TODO', 'FIX'.concat('ME'), 'XX'.concat('X')].join('\\b|\\b'));
    const others = sources.filter(({ path }) => path !== 'test/tidy.test.ts');
    expect(others.filter(({ text }) => words.test(text)).map(({ path }) => path)).toEqual([]);
    const only = placesOf(
      sources,
      ({ type, property }, source) =>
        type === 'MemberExpression' && textAt(source, property) === 'only',
    );
    expect(only).toEqual([]);
  });

  test('in packages use no any types or double casts', () => {
    const any = placesOf(packageSources, ({ type }) => type === 'TSAnyKeyword');
    expect(any).toEqual([]);
    const casts = placesOf(packageSources, (node, source) =>
      /^TSAsExpression$/.test(node.type) ? / as unknown as \w+/.test(textAt(source, node)) : false,
    );
    expect(casts.filter((place) => !(fileOf(place) in exceptions.doubleCasts))).toEqual([]);
  });

  // The compiler reports a missing case only if the function would then fail to return its value.
  // Any other switch needs a default clause, usually `value satisfies never`.
  test('in packages have no switch that silently skips a new case', () => {
    const withSwitch = packageSources.filter(({ text }) => text.includes('switch ('));
    const checkedEnds = new Set<SyntaxNode | undefined>();
    const unchecked = placesOf(withSwitch, (node, source) => {
      const returnType = textAt(source, node.returnType);
      if (returnType !== '' && !/\b(void|undefined|unknown)\b/.test(returnType)) {
        const statements = (node.body as SyntaxNode | null | undefined)?.body;
        if (Array.isArray(statements)) checkedEnds.add(statements.at(-1));
      }
      if (node.type !== 'SwitchStatement' || checkedEnds.has(node)) return false;
      return (node.cases as SyntaxNode[]).every((clause) => clause.test !== null);
    });
    expect(unchecked.map(fileOf).sort()).toEqual(Object.keys(exceptions.openSwitches).sort());
  });

  test('in packages say request, reply and rejection in new names', () => {
    const retired = /(^|_)(un)?(ask|answer|question|refus|doubt)/i;
    const found = new Set<string>();
    for (const { tree } of packageSources) {
      visit(tree, ({ name }) => {
        if (typeof name === 'string') found.add(name);
      });
    }
    const names = [...found].filter((name) => retired.test(name.replace(/(?=[A-Z][a-z])/g, '_')));
    expect(names.sort()).toEqual(Object.keys(exceptions.retiredWords).sort());
  });

  test('of the orderer declare the fields that they use of a shared record', () => {
    const wholeRecord = /[:&] (Channel|Orderer)Record\b(?!\[)/;
    const holders = packageSources
      .filter(({ path, text }) => path.startsWith('packages/orderer/') && wholeRecord.test(text))
      .map(({ path }) => path);
    expect(holders.sort()).toEqual(Object.keys(exceptions.recordHolders).sort());
  });

  test('in packages use no partial lookup table for error codes', () => {
    const partial = /Partial<(Readonly<)?Record<[^,]*(Code|Fault|Reason|Refusal|\['code'\])/;
    const places = packageSources.filter(({ text }) => partial.test(text));
    expect(places.map(({ path }) => path)).toEqual([]);
  });

  test('in packages do not search error messages for words', () => {
    const search =
      /\bmessage(\.(includes|match|replace(All)?|(starts|ends)With)\(| [!=]== )['/][^'/]*[a-z]{3}|[a-z]{3}\/i?\.(test|exec)\([\w.]*message\)/;
    const found = packageSources.filter(({ text }) => search.test(text)).map(({ path }) => path);
    expect(found.sort()).toEqual(Object.keys(exceptions.messageReaders).sort());
  });

  test("of administration read and change a channel's settings in one place each", () => {
    const own = packageSources.filter(({ path }) => /^packages\/(cli|cluster)\//.test(path));
    const callersOf = (call: string) =>
      own.filter(({ text }) => text.includes(call)).map(({ path }) => path);
    expect(callersOf('.configuration(')).toEqual(['packages/cluster/src/channels/state.ts']);
    expect(callersOf('.configure(')).toEqual(['packages/cluster/src/channels/change.ts']);
  });

  test('in packages do not use the console', () => {
    const written = placesOf(
      packageSources,
      ({ type, object }, source) =>
        type === 'MemberExpression' && textAt(source, object) === 'console',
    );
    expect(written).toEqual([]);
  });

  test('in packages read user input through the shared text reader', () => {
    const found = placesOf(packageSources, readsText).map(fileOf);
    expect([...new Set(found)].sort()).toEqual(Object.keys(exceptions.otherReaders).sort());
  });

  test('in packages parse user-edited JSON and YAML with the lenient parsers', () => {
    expect(placesOf(packageSources, readsStrictly)).toEqual([]);
  });

  test('are all reachable from an entry point', () => {
    expect(unreachable(Object.keys(exceptions.startedByName))).toEqual([]);
  });
});

/**
 * Replaces Biome's check for undeclared imports in the packages' tests. That check cannot exempt
 * the harness, and declaring the harness would make the build cyclic.
 */
test.each(packageNames)('%s declares what its tests import, except the harness', (name) => {
  const folder = packageFolders.get(name);
  const { dependencies, devDependencies } = JSON.parse(textOf(`${folder}/package.json`));
  const declared = Object.keys({ ...dependencies, ...devDependencies });
  const known = [...declared, '.', '..', `@cairn/${name}`, '@cairn/test'];
  // The ledger's forgery test needs fast signatures, and the platform depends on the ledger.
  if (name === 'ledger') known.push('@cairn/platform');
  const undeclared = sources
    .filter(({ path }) => path.startsWith(`${folder}/test/`))
    .flatMap(specifiersIn)
    .filter((each) => !/^node:/.test(each) && !known.some((it) => `${each}/`.startsWith(`${it}/`)));
  expect(undeclared).toEqual([]);
});

test('benchmarks share code only through their support directory', () => {
  const benchOf = (path: string) => /^test\/bench\/(?!support\/)([^/]+)\//.exec(path)?.[1];
  const crossing = sources
    .filter(({ path }) => path.startsWith('test/bench/') && path !== 'test/bench/main.ts')
    .flatMap((source) =>
      specifiersIn(source)
        .filter((specifier) => specifier.startsWith('.'))
        .map((specifier) => posix.join(posix.dirname(source.path), specifier))
        .filter((target) => ![undefined, benchOf(source.path)].includes(benchOf(target)))
        .map((target) => `${source.path} imports ${target}`),
    );
  expect(crossing).toEqual([]);
});

test('every listed exception is for a file that exists', () => {
  const { doubleCasts, startedByName } = exceptions;
  const listed = [doubleCasts, startedByName].flatMap(Object.keys);
  expect(listed.filter((path) => !allFiles.includes(path))).toEqual([]);
});

describe('packages', () => {
  const sourcesOf = (packageName: string): SourceFile[] =>
    packageSources.filter(({ path }) => path.startsWith(`${packageFolders.get(packageName)}/`));

  const cairnPackagesIn = (specifiers: readonly string[]): string[] =>
    [...new Set(specifiers.flatMap((specifier) => packageOf(specifier) ?? []))].sort();

  test.each(packageNames)('declare their imports and follow the layers: %s', (name) => {
    const imported = cairnPackagesIn(sourcesOf(name).flatMap(specifiersIn));
    const allowed = allowedImports(name);
    expect(imported.filter((target) => !allowed.includes(target))).toEqual([]);
    const manifest = JSON.parse(textOf(`${packageFolders.get(name)}/package.json`));
    // Development dependencies are for tests, except in the console, which bundles its imports.
    const needed = name === 'console' ? manifest.devDependencies : manifest.dependencies;
    const declared = cairnPackagesIn(Object.keys(needed ?? {}));
    expect(declared).toEqual(imported);
  });

  test('are all in the architecture diagram, which has at most 20 arrows and no cycle', () => {
    const drawn = new Set(arrows.flatMap(({ from, to }) => [from, to]).flatMap(packagesAt));
    expect([...drawn].sort()).toEqual(packageNames.toSorted());
    expect(arrows.length).toBeLessThanOrEqual(20);
    const inCycles = packageNames.filter((name) =>
      allowedImports(name).some((target) => allowedImports(target).includes(name)),
    );
    expect(inCycles).toEqual([]);
  });

  test('in the core layer depend only on other core packages', () => {
    const core = packagesAt('Core');
    expect(core.flatMap(allowedImports).filter((name) => !core.includes(name))).toEqual([]);
    expect(allowedImports('orderer')).toEqual(['ledger', 'platform', 'raft', 'store', 'transport']);
  });

  test('of integrations depend only on the client and the utilities', () => {
    const allowed = [...packagesAt('Utilities'), 'client', ...allowedImports('client')];
    const reached = packagesAt('Integrations').flatMap(allowedImports);
    expect(reached.filter((name) => !allowed.includes(name))).toEqual([]);
  });

  test('import each other only through their exports', () => {
    const inside = sources.flatMap((source) => {
      const packageName = /^[^/]+(\/integrations)?(\/[^/]+)?/.exec(source.path)![0];
      const leaving = specifiersIn(source).filter((specifier) => {
        const target = posix.join(posix.dirname(source.path), specifier);
        return (
          specifier.startsWith('.') && /^packages\//.test(target) && !target.startsWith(packageName)
        );
      });
      return leaving.map((specifier) => `${source.path} imports ${specifier}`);
    });
    const scripts = /^(deploy\/local\/(build|start|watch)|test\/run)\.js /;
    expect(inside.filter((line) => !scripts.test(line))).toEqual([]);
  });

  test("import the client's internals from its private entry point", () => {
    const deprecated = sourcesOf('client').flatMap(({ text }) =>
      Array.from(text.matchAll(/@deprecated Internal.*\n *(?:type )?(\w+),/g), ([, name]) => name),
    );
    expect(deprecated).toContain('nearestOf');
    const found = placesOf(packageSources, (node, source) => {
      if (node.type !== 'ImportDeclaration') return false;
      if (!/^'@cairn\/client(?!\/internal)/.test(textAt(source, node.source))) return false;
      return textAt(source, node)
        .split(/\W+/)
        .some((name) => deprecated.includes(name));
    });
    expect(found).toEqual([]);
  });

  test('have no import cycles', () => {
    expect(importCycles()).toEqual([]);
  });

  test('have layered directories that import only downward', () => {
    expect(upwardImports()).toEqual([]);
  });

  test('import the NATS client in only one file', () => {
    const files = packageSources.filter((source) => specifiersIn(source).includes('nats'));
    expect(files.map(({ path }) => path)).toEqual(['packages/transport/src/nats/nats-bus.ts']);
  });

  const impure =
    /^(setTimeout|setInterval|setImmediate|queueMicrotask|performance|process|require)$/;

  test.each(['ledger', 'raft'])(
    'use no clock, randomness, timers or I/O if they must be pure: %s',
    (packageName) => {
      const own = sourcesOf(packageName);
      const imported = own.flatMap(specifiersIn).filter((specifier) => /^node:/.test(specifier));
      expect(imported).toEqual([]);
      const found = placesOf(own, (node, source) => {
        const text = textAt(source, node);
        if (node.type === 'MemberExpression') return /^(Math\.random|Date\.now)$/.test(text);
        // A date constructed from a given time does not read the clock.
        if (node.type === 'NewExpression') return /^new Date\(\s*\)/.test(text);
        if (node.type === 'AwaitExpression') return true;
        return node.type === 'Identifier' && impure.test(text);
      });
      expect(found).toEqual([]);
    },
  );
});

test('every dependency has an exact version', () => {
  const loose = manifests.flatMap((path) => {
    const { dependencies = {}, devDependencies = {} } = JSON.parse(textOf(path));
    const all = Object.entries<string>({ ...dependencies, ...devDependencies });
    return all
      .filter(([, version]) => !/^\d+\.\d+\.\d+$/.test(version))
      .map(([name]) => `${path} ${name}`);
  });
  expect(loose).toEqual([]);
});

describe('the documentation', () => {
  test('has a row for every error code and every metric', () => {
    const errors = textOf('docs/reference/errors.md');
    const metrics = textOf('docs/reference/metrics.md');
    expect(errorCodes.filter((code) => !errors.includes(`| \`${code}\` |`))).toEqual([]);
    expect(metricNames.filter((name) => !metrics.includes(`| \`${name}\` |`))).toEqual([]);
  });

  test('mentions every environment variable that the code reads', () => {
    const { otherVariables } = exceptions;
    const inSources = [...packageSources, ...sources.filter(({ path }) => /^deploy\//.test(path))]
      .flatMap(stringsIn)
      .filter((text) => /^CAIRN_[A-Z_]+$/.test(text));
    const ofCommands = commands.flatMap(({ options }) => options.flatMap((each) => each.variables));
    const all = [...ordererSettings.map(({ variable }) => variable), ...ofCommands, ...inSources];
    const named = new Set(documentation.match(/\b(CAIRN|NATS)_[A-Z0-9_]+/g));
    expect([...all, ...Object.keys(otherVariables)].filter((name) => !named.has(name))).toEqual([]);
  });

  test('mentions only metrics that exist', () => {
    const metrics = documentation.match(/\bcairn_[a-z]+_[a-z_]+[a-z]\b/g) ?? [];
    const all = [...metricNames, ...postgresMetrics.map(({ name }) => name)];
    const isMetric = (name: string) =>
      all.some((known) => known === name || known.startsWith(`${name}_`));
    expect(metrics.filter((name) => !isMetric(name))).toEqual([]);
  });

  test('mentions only commands that exist', () => {
    // The changelog uses command names from earlier releases, which still work.
    const ofCommands = commands.flatMap(({ name, formerly = name }) => [name, formerly]);
    const names = new Set([...ofCommands, 'completion']);
    const inPages = documentation.matchAll(/(?:`|\$ |^|npx )cairn ([a-z]+)/gm);
    const inWords = packageSources.flatMap(({ text }) => [...text.matchAll(/["`]cairn ([a-z]+)/g)]);
    const named = [...inPages, ...inWords].map(([, name = '']) => name);
    expect(named.filter((name) => !names.has(name))).toEqual([]);
  });

  test('mentions only files, functions and classes that exist', () => {
    const spans = [...documentation.matchAll(/`([\w./#-]+)`/g)].map(([, span = '']) => span);
    // The tutorial's files exist only as code listings, which start with the file name.
    const isListed = (file: string) => documentation.includes(`\n// ${file}\n`);
    const files = spans.filter((span) => /[a-z]\.(ts|js)$/.test(span) && !isListed(span));
    const paths = sources.map(({ path }) => `/${path.replace('/src/', '/')} /${path}`).join(' ');
    expect(files.filter((file) => !new RegExp(`/${file}( |$)`).test(paths))).toEqual([]);
    const members = spans.filter((span) => /^[A-Z]\w*[a-z]\.#?\w+$|^[a-z]+[A-Z]\w+$/.test(span));
    const names = new Map(packageSources.map((source) => [source, namesIn(source)]));
    const exists = (span: string): boolean => {
      const [member = '', owner] = span.replace('#', '').split('.').reverse();
      const declaration = new RegExp(`\\b(class|interface|type|const) ${owner}\\b`);
      const isOwner = ({ text }: SourceFile) => owner === undefined || declaration.test(text);
      const isIn = (source: SourceFile) => names.get(source)!.has(member) && isOwner(source);
      return (
        [member, span].some((name) => name in exceptions.foreignNames) || packageSources.some(isIn)
      );
    };
    expect([...new Set(members)].filter((span) => !exists(span))).toEqual([]);
  });

  const slugOf = (heading: string): string =>
    heading
      .toLowerCase()
      .replace(/[^a-z0-9 _-]/g, '')
      .replaceAll(' ', '-');

  const headingsOf = (page: string): string[] =>
    [...textOf(page).matchAll(/^#+ (.+)$/gm)].map(([, heading = '']) => slugOf(heading));

  test.each(pages)('has no broken links in %s', (page) => {
    const links = [...textOf(page).matchAll(/\]\(([^)\s]+)\)/g)].map(([, target = '']) => target);
    const dead = links.filter((link) => {
      if (/^https?:/.test(link)) return false;
      const [file = '', anchor] = link.split('#');
      const target = file === '' ? page : posix.join(posix.dirname(page), file);
      if (!existsSync(join(checkout, target))) return true;
      return anchor !== undefined && !headingsOf(target).includes(anchor);
    });
    expect(dead).toEqual([]);
  });
});

test("no file contains a path from a developer's machine", () => {
  const local = new RegExp(['/work/', '/root/', '/home/\\w+/', '/tmp/cairn/'].join('|'));
  const texts = allFiles.filter((path) => /\.(ts|js|json|md|ya?ml|txt)$|\/run$/.test(path));
  const found = texts.filter((path) => path !== 'test/tidy.test.ts' && local.test(textOf(path)));
  expect(found).toEqual([]);
});
