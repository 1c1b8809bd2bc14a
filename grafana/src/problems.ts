/** The Problems panel. Its text comes from the problem table that the CLI and the console use. */
import { type ProblemRow, problemTable } from '@cairn/transport';
import { bad, good, plain, quiet, warning, words } from './colors.ts';
import { causes, ofDeciding, rankOf, reportedVerdict, unscraped } from './health.ts';
import { type PlacedPanel, table } from './panels.ts';
import { copied, firstOf, labeled, ofChannel } from './selectors.ts';

type Row = Omit<ProblemRow, 'severity' | 'runbook'> & Partial<ProblemRow>;

/** States that no orderer can report. */
const monitoringRows = {
  NO_METRICS: {
    verdict: 'unknown',
    title: 'No metrics',
    message: 'Prometheus reaches no member. The channel may still be working.',
    nextStep: 'Run "cairn status". If the orderers respond, check the targets in Prometheus.',
    runbook: 'docs/operations/alerts.md#cairnordererdown',
  },
  NOT_SCRAPED: {
    verdict: 'unknown',
    title: 'Not scraped',
    message: 'Prometheus cannot reach the orderer.',
    nextStep: 'Check its target in Prometheus, and its operations port.',
    runbook: 'docs/operations/alerts.md#cairnordererdown',
  },
  NO_PROBLEMS: {
    verdict: 'healthy',
    title: 'No problems',
    message: 'The channel accepts transactions, and all voters are well.',
    nextStep: 'No action is needed.',
  },
} as const satisfies Record<string, Row>;

const rows = Object.entries<Row>({ ...problemTable, ...monitoringRows });

/** The runbooks of all problems. A runbook's panel id is its position plus 1. */
export const runbooks = [...new Set(rows.flatMap(([, { runbook }]) => runbook ?? []))].sort();

function colorOf(code: string, { verdict, severity }: Row): string {
  if (code === 'NO_PROBLEMS') return good;
  if (code === 'NOT_REPORTED') return quiet;
  if (severity === 'error') return bad;
  return { healthy: plain, degraded: warning, unknown: warning, unavailable: bad }[verdict];
}

export const problemTitles = words(
  Object.fromEntries(
    rows.map(([code, row]) => [code, { text: row.title, color: colorOf(code, row) }]),
  ),
);

const meanings = words(
  Object.fromEntries(rows.map(([code, row]) => [code, { text: row.message }])),
);

/**
 * Adds the `nextStep` label. A mapping would be cut off, because Grafana sizes a row by the raw values
 * of its cells. A meaning is short enough for any row.
 */
const withNextSteps = (series: string): string =>
  rows.reduce(
    (inner, [code, { nextStep }]) =>
      `label_replace(${inner}, "nextStep", ${JSON.stringify(nextStep)}, "code", "${code}")`,
    series,
  );

const problem = (more = ''): string => ofChannel('cairn_channel_problem', more);
const ranked = (rank: number, series: string): string =>
  `${rank} * group by (code, member) (${series})`;
const coded = (code: keyof typeof monitoringRows | 'NOT_REPORTED', series: string): string =>
  labeled(series, 'code', code);

/** Only a disconnected member knows that it is running. The other members report it as down. */
const disconnected = problem('code="NATS_DISCONNECTED"');
const reported = ofDeciding(
  `(${problem()} unless (${problem('code="MEMBER_DOWN"')} and on (member) ${disconnected}))`,
);

export const membersAtFault = `group by (member) (${ofDeciding(problem('member!=""'))} or ${disconnected})`;
export const membersDown = `group by (member) (${ofDeciding(problem('code="MEMBER_DOWN"'))} unless on (member) ${disconnected})`;

/** The value sorts the rows: the cause, then the members at fault, and then the consequences. */
const problems = firstOf(
  [],
  ranked(0, coded('NO_METRICS', `absent(${reportedVerdict})`)),
  firstOf(
    ['code', 'member'],
    ranked(0, `${reported} and on (code) ${causes}`),
    ranked(1, disconnected),
    ranked(2, `${reported} and ${problem('member!=""')}`),
    ranked(3, reported),
    `${ranked(3, coded('NOT_REPORTED', `${reportedVerdict} == ${rankOf('not reported')}`))} unless on (code) ${problem()}`,
    `${ranked(4, coded('NOT_SCRAPED', copied(unscraped, 'instance', 'member')))} unless on (member) ${problem('code="MEMBER_DOWN"')}`,
  ),
  ranked(0, coded('NO_PROBLEMS', `${reportedVerdict} == ${rankOf('healthy')}`)),
);

/** Adds the `runbook` label, which holds the id of the runbook's panel. */
const withRunbooks = (series: string): string =>
  runbooks.reduce((inner, runbook, at) => {
    const codes = rows.filter(([, row]) => row.runbook === runbook).map(([code]) => code);
    return `label_replace(${inner}, "runbook", "${at + 1}", "code", "${codes.join('|')}")`;
  }, series);

export const problemsPanel: PlacedPanel = table({
  title: 'Problems',
  description: 'The current problems of the channel, starting with the cause of its verdict.',
  width: 24,
  unit: 'string',
  queries: [[withRunbooks(withNextSteps(copied(problems, 'code', 'message'))), '']],
  order: [{ field: 'member' }, { field: 'Value' }],
  lists: 'member',
  columns: [
    { field: 'code', title: 'Problem', pixels: 185, mappings: [problemTitles], isColored: true },
    { field: 'member', title: 'Members', pixels: 160, wraps: true },
    { field: 'message', title: 'Meaning', mappings: [meanings], wraps: true },
    { field: 'nextStep', title: 'Next step', wraps: true },
    {
      field: 'runbook',
      title: 'Runbook',
      pixels: 85,
      mappings: [words(Object.fromEntries(runbooks.map((_, at) => [at + 1, { text: 'Open' }])))],
      link: `/d/cairn-runbooks?viewPanel=\${__value.raw}`,
    },
  ],
});
