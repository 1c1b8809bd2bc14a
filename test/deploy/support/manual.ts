/** Reads shell commands from the operations manual. A link has the form `deploy.md#machines`. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { checkout } from '../../docs/checkout.ts';

const anchorOf = (heading: string): string =>
  heading
    .toLowerCase()
    .replace(/[^a-z0-9 -]/g, '')
    .replaceAll(' ', '-');

/** Returns the text between the heading and the next one. */
function sectionAt(link: string): string {
  const [page = '', anchor] = link.split('#');
  const markdown = readFileSync(join(checkout, 'docs', 'operations', page), 'utf8');
  const sections = markdown.split(/^##+ /m);
  const section = sections.find((text) => anchorOf(text.split('\n')[0]!) === anchor);
  if (section === undefined) throw new Error(`${page} has no heading for #${anchor}.`);
  return section;
}

const blocksIn = (markdown: string): string[] =>
  [...markdown.matchAll(/^ *```sh\n([\s\S]*?)^ *```$/gm)].map(([, commands = '']) => commands);

/** Returns the first YAML block of a section. */
export const yamlIn = (link: string): string =>
  /^```yaml\n([\s\S]*?)^```$/m.exec(sectionAt(link))![1]!;

/** Returns the shell blocks of a section. */
export const commandsIn = (link: string): string[] => blocksIn(sectionAt(link));
