/**
 * Copies the runbooks of all problems from the manual into a dashboard, so that the links in the
 * Problems panel work without a web server for the manual.
 */
import { readFileSync } from 'node:fs';
import { posix } from 'node:path';
import { type Dashboard, DashboardBuilder } from '@grafana/grafana-foundation-sdk/dashboard';
import { PanelBuilder, TextMode } from '@grafana/grafana-foundation-sdk/text';
import { runbooks } from './problems.ts';
import { runbookIdOf } from './runbook-ids.ts';

const PAGE = 'docs/operations/alerts.md';
const LINES_PER_GRID_UNIT = 1.5;

/** Points a link to another runbook's panel, or else replaces it with the path in the manual. */
function rewriteLink(link: string, text: string, target: string): string {
  if (/^https?:/.test(target)) return link;
  const path = target.startsWith('#') ? `${PAGE}${target}` : posix.join(PAGE, '..', target);
  const hasPanel = runbooks.includes(path) && path.startsWith(PAGE);
  return hasPanel
    ? `[${text}](/d/cairn-runbooks?viewPanel=${runbookIdOf(path)})`
    : `${text} (\`${path}\`)`;
}

/** Returns a runbook's title, followed by its lines. */
function linesOf(runbook: string, sections: readonly string[]): string[] {
  const [path, anchor] = runbook.split('#');
  if (path !== PAGE) return [posix.basename(runbook), `Read \`${runbook}\` in Cairn's manual.`];
  const section = sections.find((text) => text.toLowerCase().startsWith(`${anchor}\n`));
  if (section === undefined) throw new Error(`${PAGE} has no section for #${anchor}.`);
  return section.replace(/\[([^\]]+)\]\(([^)]+)\)/g, rewriteLink).split('\n');
}

export function runbooksDashboard(): Dashboard {
  const sections = readFileSync(new URL(`../../${PAGE}`, import.meta.url), 'utf8').split('\n## ');
  const builder = new DashboardBuilder('Cairn: runbooks')
    .uid('cairn-runbooks')
    .description('How to respond to each problem on the channel dashboard.')
    .tags(['cairn']);
  for (const runbook of runbooks) {
    const [title = '', ...lines] = linesOf(runbook, sections);
    builder.withPanel(
      new PanelBuilder()
        .id(runbookIdOf(runbook))
        .title(title)
        .span(24)
        .height(2 + Math.ceil(lines.length / LINES_PER_GRID_UNIT))
        .mode(TextMode.Markdown)
        .content(lines.join('\n').trim()),
    );
  }
  return builder.build();
}
