/**
 * Checks the conventions that Biome cannot express. Its plugins do not see comments or Markdown, and
 * it has no rule for an ordered list of layers.
 */
import { readFileSync } from 'node:fs';
import { posix } from 'node:path';
import { listFiles } from '../dist/checkout.js';

const read = (path) => readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8');

/**
 * The layers within a package, from the entry points down to the shared code. A file may import
 * only from its own layer and from later ones.
 */
const layersWithin = {
  orderer: [
    /^(index|orderer)\.ts$/,
    /^monitoring\//,
    /^hosting\//,
    /^endpoints\//,
    /^maintenance\//,
    /^read\//,
    /^requests\//,
    /^peers\//,
    /^joining\//,
    /^channel\//,
    /^membership\//,
    /^order\//,
    /^certify\//,
    /^repair\//,
    /^state\//,
    /^blocks\//,
    /^resources\//,
    /^[a-z-]+\.ts$/,
    /^frames\//,
  ],
  client: [
    /^(index|administration|verification|internal|client|channel)\.ts$|^compat\/.*-exports\.ts$/,
    /^supporting-types\//,
    /^administer\//,
    /^keys\/|^compat\/key-lookups\.ts$/,
    /^submit\//,
    /^stream\//,
    /^read\//,
    /^verify\//,
    /^retry\//,
    /^routing\//,
    /^flow-control\//,
    /^call\//,
    /^connect\//,
    /^[a-z-]+\.ts$|^compat\//,
  ],
  cli: [
    /^(index|main|write-schemas)\.ts$/,
    /^(commands|tour)\//,
    /^(doctor|logs)\//,
    /^verify\//,
    /^[a-z-]+\.ts$/,
    /^framework\//,
    /^terminal\//,
    /^compat\//,
  ],
  cluster: [
    /^(index|machines|rotation)\.ts$/,
    /^machines\//,
    /^lifecycle\//,
    /^channels\//,
    /^[a-z-]+\.ts$/,
    /^(directory|compat)\//,
  ],
  transport: [
    /^index\.ts$/,
    /^(nats|memory)\//,
    /^(bus|health)\//,
    /^protocol\//,
    /^[a-z-]+\.ts$|^compat\//,
  ],
};

function findUpwardImport(path, text) {
  const [, name, file] = /^packages\/(\w+)\/src\/(.+)/.exec(path) ?? [];
  if (!(name in layersWithin)) return undefined;
  const layerOf = (module) => layersWithin[name].findIndex((layer) => layer.test(module));
  return text
    .match(/(?<=(from |import[ (])')\.[^']+/g)
    ?.find((target) => layerOf(posix.join(posix.dirname(file), target)) < layerOf(file));
}

const listDeprecated = (group) =>
  read(`packages/client/src/compat/${group}-exports.ts`).match(/(?<=^export \w+ )\w+/gm);
const deprecatedNames = ['index', 'administration', 'verification'].flatMap(listDeprecated);
const duplicateNames = listDeprecated('duplicate');

/** Biome's noDeprecatedImports does not report these imports from another package. */
function findDeprecatedImport(path, text) {
  if (!/^packages\/.*\/src\//.test(path)) return undefined;
  return text
    .match(/^import [^;]* from '@cairn\/client(?!\/internal)/gm)
    ?.flatMap((statement) => statement.split(/\W+/))
    .find((name) => deprecatedNames.includes(name));
}

/** Also covers the tests and the manual, but not the tests of released programs. */
function findDuplicateImport(path, text) {
  if (path.startsWith('test/releases/')) return undefined;
  return text
    .match(/^import [^;]* from '@cairn\/client'/gm)
    ?.flatMap((statement) => statement.split(/\W+/))
    .find((name) => duplicateNames.includes(name));
}

/** A bound below this can fail on a busy machine. Larger bounds only detect a hang. */
const ELAPSED_BOUND_MIN_MS = 20_000;

/** Finds an upper bound on real elapsed time, in a test that does not control the clock. */
function findElapsedBound(path, text) {
  if (!path.endsWith('.test.ts') || text.includes('useFakeTimers')) return undefined;
  const bounds = /expect\((?:performance|Date)\.now\(\) - \w+\)\.toBeLessThan\w*\(([\d_]+)\)/g;
  const isTight = ([, boundMs]) => Number(boundMs.replaceAll('_', '')) < ELAPSED_BOUND_MIN_MS;
  return [...text.matchAll(bounds)].find(isTight)?.[0];
}

function* findViolations(path, text) {
  const upward = findUpwardImport(path, text);
  if (upward !== undefined) yield `${upward} is in a higher layer. Move the shared code down.`;
  const internal = findDeprecatedImport(path, text);
  if (internal !== undefined) yield `Import ${internal} from @cairn/client/internal.`;
  const duplicate = findDuplicateImport(path, text);
  if (duplicate !== undefined) yield `Import ${duplicate} from @cairn/client/administration.`;
  const bound = findElapsedBound(path, text);
  if (bound !== undefined) yield `${bound} can fail on a busy machine. Use virtual time.`;
  if (/(?<!await )\bfc\.assert\(/.test(text)) {
    yield 'Await fc.assert. Otherwise, the test ends before its property is checked.';
  }
  if (/(?<!\.test|\.d)\.ts$/.test(path) && !/^(#!.*\n)?\/\*\*/.test(text)) {
    yield 'Start the file with a comment that states its purpose.';
  }
  if (/\.(tsx?|js)$/.test(path) && /\b(TODO|FIXME|XXX)\b/.test(text)) {
    yield 'Resolve the to-do marker, or file an issue instead.';
  }
  if (/\/(work|root|home\/\w+|tmp\/cairn)\//.test(text)) {
    yield "Remove the path from a developer's machine.";
  }
}

const texts = listFiles().filter((path) => /\.(tsx?|js|jsonc?|md|ya?ml|txt)$|\/run$/.test(path));
for (const path of texts.filter((each) => each !== 'tools/check/conventions.js')) {
  for (const message of findViolations(path, read(path))) {
    process.stderr.write(`${path}: ${message}\n`);
    process.exitCode = 1;
  }
}
