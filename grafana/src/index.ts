/**
 * Generates the dashboard JSON in `grafana/dashboards`, and exports the parts of `npm run watch`
 * that the preview and the tests use.
 */
import { channel } from './channel.ts';
import { dashboardOf } from './frame.ts';
import { orderer } from './orderer.ts';
import { overview } from './overview.ts';
import { runbooksDashboard } from './runbooks.ts';

export { checkPanelIds } from './panel-ids.ts';
export { preparePreview } from './prepare-preview.ts';
export { startPreview } from './preview.ts';
export { exitCodes, WatchError } from './watch/errors.ts';
export { type ReplayOptions, silentOrderers } from './watch/local-cluster.ts';
export { ensurePrometheus, findGrafana, findPrometheus } from './watch/programs.ts';
export { type RunningPrometheus, startPrometheus } from './watch/prometheus.ts';
export { labelValues, queryInstant, queryRange, type Sample, type Series } from './watch/query.ts';

/** Returns the JSON of each dashboard, keyed by file name. */
export function dashboardFiles(): ReadonlyMap<string, string> {
  return new Map(
    [...[overview, channel, orderer].map(dashboardOf), runbooksDashboard()].map((dashboard) => [
      `${dashboard.uid?.replace('cairn-', '')}.json`,
      `${JSON.stringify(dashboard, null, 2)}\n`,
    ]),
  );
}
