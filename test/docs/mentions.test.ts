/** Checks the names and links in the manual against the code. */
import { existsSync, readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { commands } from '@cairn/cli';
import { ordererSettings } from '@cairn/daemon/config';
import { metricNames } from '@cairn/orderer/metrics';
import { postgresMetrics } from '@cairn/postgres';
import { errorCodes } from '@cairn/transport';
import { describe, expect, test } from 'vitest';
import { checkout, listFiles } from './checkout.ts';

const textOf = (path: string): string => readFileSync(join(checkout, path), 'utf8');
const allFiles = listFiles();
const pages = allFiles.filter((path) => path.endsWith('.md') && !path.startsWith('test/'));
const documentation = pages.map(textOf).join('\n');
const sourcePaths = allFiles.filter((path) => /\.(tsx?|js)$/.test(path));
const packageSources = sourcePaths
  .filter((path) => /^(packages\/.*|grafana)\/src\//.test(path))
  .map(textOf);

/** Names in the documentation that look like Cairn identifiers, but belong to other software. */
const foreignNames = {
  'ConsensusType.State': "a field of Fabric's channel configuration",
  defaultMode: 'a field of Kubernetes',
  fsGroup: 'a field of Kubernetes',
  readyState: 'a field of EventSource',
  structuredClone: 'a function of JavaScript',
  toEqual: 'a matcher of Jest',
  toStrictEqual: 'a matcher of Jest',
  timoutMs: 'an example of a misspelled option (docs/reference/library.md)',
  idempotencyKey: 'an example of a misspelled option (docs/reference/library.md)',
  orderId: 'an example of an unknown option (docs/reference/library.md)',
  ListenAddress: 'a setting of Fabric (docs/guides/migrate-from-fabric.md)',
  LocalMSPDir: 'a setting of Fabric (docs/guides/migrate-from-fabric.md)',
  Location: 'a setting of Fabric (docs/guides/migrate-from-fabric.md)',
  WALDir: 'a setting of Fabric (docs/guides/migrate-from-fabric.md)',
  SnapDir: 'a setting of Fabric (docs/guides/migrate-from-fabric.md)',
  Provider: 'a setting of Fabric (docs/guides/migrate-from-fabric.md)',
  MaxMessageCount: 'a setting of Fabric (docs/guides/migrate-from-fabric.md)',
  PreferredMaxBytes: 'a setting of Fabric (docs/guides/migrate-from-fabric.md)',
  AbsoluteMaxBytes: 'a setting of Fabric (docs/guides/migrate-from-fabric.md)',
};

describe('the documentation', () => {
  test('has a row for every error code and every metric', () => {
    const errors = textOf('docs/reference/errors.md');
    const metrics = textOf('docs/reference/metrics.md');
    expect(errorCodes.filter((code) => !errors.includes(`| \`${code}\` |`))).toEqual([]);
    expect(metricNames.filter((name) => !metrics.includes(`| \`${name}\` |`))).toEqual([]);
  });

  test('mentions every environment variable that the code reads', () => {
    const scripts = sourcePaths.filter((path) => /^(deploy|tools)\//.test(path)).map(textOf);
    const inSources = [...packageSources, ...scripts].flatMap(
      (text) => text.match(/(?<=')CAIRN_[A-Z_]*[A-Z](?=')/g) ?? [],
    );
    const ofCommands = commands.flatMap(({ options }) => options.flatMap((each) => each.variables));
    const all = [...ordererSettings.map(({ variable }) => variable), ...ofCommands, ...inSources];
    const named = new Set(documentation.match(/\b(CAIRN|NATS)_[A-Z0-9_]+/g));
    expect([...all, 'CAIRN_SEED'].filter((name) => !named.has(name))).toEqual([]);
  });

  test('mentions only metrics that exist', () => {
    const metrics = documentation.match(/\bcairn_[a-z]+_[a-z_]+[a-z]\b/g) ?? [];
    const all = [...metricNames, ...postgresMetrics.map(({ name }) => name)];
    const isMetric = (name: string) =>
      all.some((known) => known === name || known.startsWith(`${name}_`));
    const isOfHistogram = (name: string) => all.includes(name.replace(/(?<=_seconds)_count$/, ''));
    expect(metrics.filter((name) => !isMetric(name) && !isOfHistogram(name))).toEqual([]);
  });

  test('mentions only commands that exist', () => {
    // The changelog uses command names from earlier releases, which still work.
    const ofCommands = commands.flatMap(({ name, formerly = name }) => [name, formerly]);
    const names = new Set([...ofCommands, 'completion', 'help']);
    const inPages = documentation.matchAll(/(?:`|\$ |^|npx )cairn ([a-z]+)/gm);
    const inWords = packageSources.flatMap((text) => [...text.matchAll(/["`]cairn ([a-z]+)/g)]);
    const named = [...inPages, ...inWords].map(([, name = '']) => name);
    expect(named.filter((name) => !names.has(name))).toEqual([]);
  });

  test('mentions only files, functions and classes that exist', () => {
    const spans = [...documentation.matchAll(/`([\w./#-]+)`/g)].map(([, span = '']) => span);
    // The tutorial's files exist only as code listings, which start with the file name.
    const isListed = (file: string) => documentation.includes(`\n// ${file}\n`);
    const files = spans.filter((span) => /[a-z]\.(ts|js)$/.test(span) && !isListed(span));
    const paths = sourcePaths.map((path) => `/${path.replace('/src/', '/')} /${path}`).join(' ');
    expect(files.filter((file) => !new RegExp(`/${file}( |$)`).test(paths))).toEqual([]);
    const members = spans.filter((span) => /^[A-Z]\w*[a-z]\.#?\w+$|^[a-z]+[A-Z]\w+$/.test(span));
    const withoutComments = packageSources.map((text) =>
      text.replace(/^ *(\/\/|\/?\*[* ]).*/gm, ''),
    );
    const exists = (span: string): boolean => {
      const [member = '', owner] = span.replace('#', '').split('.').reverse();
      const declaration = new RegExp(`\\b(class|interface|type|const) ${owner}\\b`);
      const word = new RegExp(`\\b${member}\\b`);
      const isIn = (code: string) =>
        code.includes(member) && word.test(code) && (owner === undefined || declaration.test(code));
      return [member, span].some((name) => name in foreignNames) || withoutComments.some(isIn);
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

  /** Outside the library reference, an explicit anchor marks a moved section, so it is no valid target. */
  const hasAnchor = (page: string, anchor: string): boolean =>
    headingsOf(page).includes(anchor) ||
    (page.startsWith('docs/reference/library') && textOf(page).includes(`<a id="${anchor}">`));

  test.each(pages)('has no broken links in %s', (page) => {
    const links = [...textOf(page).matchAll(/\]\(([^)\s]+)\)/g)].map(([, target = '']) => target);
    const dead = links.filter((link) => {
      if (/^https?:/.test(link)) return false;
      const [file = '', anchor] = link.split('#');
      const target = file === '' ? page : posix.join(posix.dirname(page), file);
      if (!existsSync(join(checkout, target))) return true;
      return anchor !== undefined && !hasAnchor(target, anchor);
    });
    expect(dead).toEqual([]);
  });
});
