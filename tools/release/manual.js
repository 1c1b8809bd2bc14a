/** Selects the pages of the manual that a package includes, so that its links work once installed. */
import { readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { checkout } from '../build/build.js';

/** Matches a relative link or image, and captures its text, path and fragment. */
const LINK = /!?\[([^\]]*)\]\((?![a-z]+:|#)([^)#\s]+)(#[^)\s]*)?\)/g;

const read = (path) => readFileSync(join(checkout, path), 'utf8');
const resolveLink = (page, path) => posix.join(posix.dirname(page), path);
const linksIn = (page) =>
  [...read(page).matchAll(LINK)].map(([, , path]) => resolveLink(page, path));

/**
 * Returns a package's README and changelog, the pages that the README links to, and the examples of
 * those pages, keyed by their paths in the package. A link to any other file is replaced with its text.
 */
export function packedPages(workspace) {
  const readme = `packages/${workspace}/README.md`;
  const linked = linksIn(readme);
  const examples = linked.flatMap(linksIn).filter((path) => path.startsWith('docs/examples/'));
  const packedPaths = new Map([...linked, ...examples].map((path) => [path, path]))
    .set('CHANGELOG.md', 'CHANGELOG.md')
    .set(readme, 'README.md');
  // The package's own README takes the place of the project's.
  if (packedPaths.has('README.md')) packedPaths.set('README.md', 'docs/project.md');
  const pages = [...packedPaths].map(([page, packedPath]) => {
    if (examples.includes(page)) return [packedPath, read(page)];
    const rewrite = (_, text, path, fragment = '') => {
      const target = packedPaths.get(resolveLink(page, path));
      if (target === undefined) return text;
      return `[${text}](${posix.relative(posix.dirname(packedPath), target)}${fragment})`;
    };
    return [packedPath, read(page).replaceAll(LINK, rewrite)];
  });
  return Object.fromEntries(pages);
}
