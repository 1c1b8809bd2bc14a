/**
 * Selects the active alerts of a cluster, with the same result whether or not a filter is set.
 *
 * An alert that aggregates several orderers has none of their custom labels, so a filter hides it in
 * `ALERTS`. The rules repeat such an alert for each target, and the query merges those copies again.
 */
import { clusterLabels, copied, firstOf, matchers, maxBy, noted, sumBy } from './selectors.ts';

/** The labels that `cairn:aggregated_alerts` keeps, apart from the state and the orderer. */
const identity = [
  ...clusterLabels,
  ...['channel', 'ledger', 'alertname', 'severity', 'peer', 'code', 'reason'],
];

/**
 * Returns the number of alerts for each combination of the standard labels, including alerts that
 * have no cluster labels. `more` is an additional matcher.
 */
export function alertsOf(more = ''): string {
  const ofCluster = clusterLabels.map((name) => `${name}=~"$${name}|"`).join(',');
  const selector = matchers(ofCluster, 'alertname!~"Watchdog|InfoInhibitor"', more);
  const labels = [...identity, 'instance', 'alertstate'];
  const merged = maxBy(
    [...identity, 'alert_instance', 'alertstate'],
    `cairn:by_target:alerts${selector}`,
  );
  const copies = copied(merged, 'alert_instance', 'instance');
  return firstOf(
    [...identity, 'instance'],
    sumBy(labels, `ALERTS${selector}`),
    noted('Alerts that lack the labels of a filter.', maxBy(labels, copies)),
  );
}
