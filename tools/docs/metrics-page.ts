/** Generates `docs/reference/metrics.md` from the table of metrics. */

import { metricNames, metricTable, metricType } from '@cairn/orderer/metrics';
import { postgresMetrics } from '@cairn/postgres';
import { queryNotes, valueNotes } from './metrics-notes.ts';

const introduction = `# Metrics

Every orderer exports the following metrics in the Prometheus text format, at \`/metrics\` on its operations listener.
Counters reset to 0 when the process starts. Labels never contain ids. The metrics do not identify the orderer, so use a
label of the scrape target, such as \`instance\`.

Orderers also export the standard process (\`process_*\`) and Node.js (\`nodejs_*\`) metrics. The most useful of these for
alerting are \`nodejs_eventloop_lag_p99_seconds\` and \`process_resident_memory_bytes\`.

\`cairn gateway --operations-port PORT\` exports the standard metrics and those of the [REST API](#rest-api).
`;

const partTitles: Readonly<Record<string, string>> = {
  raft: 'Consensus',
  ledger: 'Blocks and transactions',
  submit: 'Submissions',
  read: 'Reads',
  store: 'Disk',
  index: 'Id index',
  archive: 'Archives',
  transport: 'Messages between orderers',
  http: 'REST API',
  channel: 'Channels',
  build: 'Build',
};

export function metricsPage(): string {
  const sections = Object.entries(partTitles).map(([part, title]) => sectionOf(part, title));
  return [introduction, ...sections, ofPostgres(), valueNotes, queryNotes].join('');
}

const head = '| Metric | Type | Labels | Description |\n|---|---|---|---|\n';

/** These metrics are served by a separate process. */
function ofPostgres(): string {
  const rows = postgresMetrics.map(
    ({ name, help }) => `| \`${name}\` | gauge | \`channel\` | ${help} |\n`,
  );
  const introduction =
    '[`cairn postgres`](../guides/postgres.md#run-in-production) exports these metrics when you start it with `--operations-port`.';
  return `\n## PostgreSQL connector\n\n${introduction}\n\n${head}${rows.join('')}`;
}

function sectionOf(part: string, title: string): string {
  const rows = metricNames
    .filter((name) => name.startsWith(`cairn_${part}_`))
    .map((name) => {
      const { labels, help } = metricTable[name];
      const quoted = labels.map((label) => `\`${label}\``).join(', ');
      return `| \`${name}\` | ${metricType(name)} | ${quoted} | ${help} |\n`;
    });
  return `\n## ${title}\n\n${head}${rows.join('')}`;
}
