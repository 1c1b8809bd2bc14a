/** `docs/reference/metrics.md`: the table of the metrics. */
import { postgresMetrics } from '@cairn/cli';
import { metricNames, metricTable, metricType } from '@cairn/orderer/settings';

const introduction = `# Metrics

Every orderer serves these at \`/metrics\` of its operations listener, in Prometheus' text format. Counters start at 0 with
the process. No label contains an id. A label of the scrape target, such as \`instance\`, names the orderer.

It also exports the metrics of the process (\`process_*\`) and of Node.js (\`nodejs_*\`); the ones worth an alert are
\`nodejs_eventloop_lag_p99_seconds\` and \`process_resident_memory_bytes\`.
`;

const partTitles: Readonly<Record<string, string>> = {
  raft: 'Consensus',
  ledger: 'Blocks and transactions',
  submit: 'Submissions',
  store: 'Disk',
  archive: 'Archives',
  transport: 'Messages between orderers',
  channel: 'Channels',
  build: 'Build',
};

export function metricsPage(): string {
  const sections = Object.entries(partTitles).map(([part, title]) => sectionOf(part, title));
  return [introduction, ...sections, ofPostgres()].join('');
}

const head = '| metric | type | labels | meaning |\n|---|---|---|---|\n';

/** Another process serves them. */
function ofPostgres(): string {
  const rows = postgresMetrics.map(
    ({ name, help }) => `| \`${name}\` | gauge | \`channel\` | ${help} |\n`,
  );
  const introduction =
    'Not from orderers: [`cairn postgres`](../guides/postgres.md#rights-and-operation) serves them with `--operations-port`.';
  return `\n## Tables in PostgreSQL\n\n${introduction}\n\n${head}${rows.join('')}`;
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
