/**
 * The settings that all dashboards share: a fixed uid, tags, links, variables, UTC, a shared
 * crosshair, and annotations for leader changes.
 */
import {
  AdHocVariableBuilder,
  AnnotationQueryBuilder,
  type Dashboard,
  DashboardBuilder,
  DashboardCursorSync,
  DashboardLinkBuilder,
  DatasourceVariableBuilder,
  QueryVariableBuilder,
  VariableRefresh,
  VariableSort,
} from '@grafana/grafana-foundation-sdk/dashboard';
import { placeSections, type Section } from './layout.ts';
import { checkPanelIds } from './panel-ids.ts';
import { datasource, urlOf } from './panels.ts';
import { ofAny, ofChannel } from './selectors.ts';

export interface Frame {
  readonly uid: 'cairn-overview' | 'cairn-channel' | 'cairn-orderer';
  readonly title: string;
  readonly description: string;
  readonly variables: readonly ('channel' | 'instance')[];
  /**
   * If true, the dashboard shows one channel and defaults to the first. Otherwise it defaults to
   * all.
   */
  readonly isOfOne?: boolean;
  readonly sections: readonly Section[];
  /** The ids of removed panels. They are never reused, so that a saved link cannot mislead. */
  readonly retiredIds?: readonly number[];
}

const all = { text: 'All', value: '$__all', selected: true } as const;

/**
 * Grafana replaces a selected value that is no longer offered with the first option, so a dead
 * channel would give way to a healthy one. The variable therefore offers every value from the 24
 * hours before the end of the time range.
 */
function createLabelVariable(name: string, label: string, selector: string): QueryVariableBuilder {
  const query = `query_result(group by (${name}) (last_over_time(${selector}[1d])))`;
  return new QueryVariableBuilder(name)
    .label(label)
    .datasource(datasource)
    .query({ query, refId: name, qryType: 3 })
    .definition(query)
    .regex(`/${name}="([^"]+)"/`)
    .refresh(VariableRefresh.OnTimeRangeChanged)
    .sort(VariableSort.AlphabeticalAsc);
}

/** Chained variables: each selection limits the options of the next. */
const clusterChoices = (): readonly QueryVariableBuilder[] => [
  createLabelVariable('job', 'Cluster', 'cairn_build_info').description(
    'The scrape job. Use one job per cluster.',
  ),
  createLabelVariable('cluster', 'Cluster label', 'cairn_build_info{job="$job"}').description(
    'Empty unless Prometheus adds a cluster label.',
  ),
  createLabelVariable(
    'namespace',
    'Namespace',
    'cairn_build_info{job="$job",cluster="$cluster"}',
  ).description('Empty outside Kubernetes.'),
];

const choices = {
  channel: () =>
    createLabelVariable('channel', 'Channel', ofAny('cairn_raft_term'))
      // A day of 1,000 channels is too much to read at every refresh.
      .refresh(VariableRefresh.OnDashboardLoad)
      // Otherwise, "All" would repeat every channel's name in every selector.
      .allValue('.*'),
  instance: () => createLabelVariable('instance', 'Orderer', ofAny('cairn_build_info')),
} as const;

/** Marks the time at which the current leader was elected, as the leader reports it. */
const leaderSince = `max by (channel, instance) (${ofChannel('cairn_raft_leader_since_timestamp_seconds')} * ${ofChannel('cairn_raft_is_leader')} > 0) * 1000`;

function leaderChanges(): AnnotationQueryBuilder {
  return new AnnotationQueryBuilder()
    .name('Leader changes')
    .datasource(datasource)
    .enable(true)
    .hide(false)
    .iconColor('#E02F44')
    .expr(leaderSince)
    .step('10s')
    .useValueForTime(true)
    .titleFormat('{{instance}} leads {{channel}}')
    .textFormat('')
    .tagKeys('channel,instance');
}

/**
 * A link passes on only the cluster variables. With `includeVars`, the overview would pass "All" to
 * the single-channel dashboard, whose queries would then match nothing.
 */
function linkTo(name: string) {
  const builder = new DashboardLinkBuilder(`Cairn: ${name}`).url(urlOf(`cairn-${name}`));
  // The SDK's default placement hides the link in a menu.
  const { placement: _, ...link } = builder.icon('dashboard').keepTime(true).build();
  return { build: () => link };
}

export function dashboardOf(frame: Frame): Dashboard {
  const builder = new DashboardBuilder(frame.title)
    .uid(frame.uid)
    .description(frame.description)
    .tags(['cairn'])
    .timezone('utc')
    .tooltip(DashboardCursorSync.Crosshair)
    .time({ from: 'now-15m', to: 'now' })
    // With 1,000 channels, one refresh of the overview costs Prometheus seconds of CPU time.
    .refresh(frame.uid === 'cairn-overview' ? '30s' : '5s')
    .withVariable(
      new DatasourceVariableBuilder('datasource').label('Prometheus').type('prometheus'),
    );
  for (const name of ['overview', 'channel', 'orderer']) {
    if (frame.uid !== `cairn-${name}`) builder.link(linkTo(name));
  }
  for (const choice of clusterChoices()) builder.withVariable(choice);
  // Ad hoc filters support custom labels that distinguish clusters.
  builder.withVariable(new AdHocVariableBuilder('filters').label('Filters').datasource(datasource));
  for (const name of frame.variables) {
    const choice = choices[name]();
    builder.withVariable(
      frame.isOfOne === true
        ? choice.multi(false).includeAll(false)
        : choice.multi(true).includeAll(true).current(all),
    );
  }
  if (frame.isOfOne === true) builder.annotation(leaderChanges());
  const panels = frame.sections.flatMap(({ row, panels }) => [...(row ? [row] : []), ...panels]);
  checkPanelIds(frame.uid, panels, frame.retiredIds);
  placeSections(builder, frame.sections);
  return builder.build();
}
