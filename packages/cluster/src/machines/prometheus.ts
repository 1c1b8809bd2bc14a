/** Maintains a Prometheus configuration for the machines, in the cluster directory. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { writeFile } from '@cairn/platform/files';
import { readTextOrFail, writeIfDifferent } from '@cairn/toolkit';
import type { ClusterDirectory } from '../directory/paths.ts';
import type { Observer } from '../observer.ts';
import { variablesOf } from './environment.ts';
import type { MachineTarget } from './layout.ts';
import type { Package } from './package.ts';

/** The relative path is the same from `src/machines` and `dist/machines`. */
const SUPPLIED = fileURLToPath(new URL('../../../../deploy/prometheus', import.meta.url));
const RULES = 'alerts.rules.yml';

/** Copies the supplied files that are missing, so the operator's edits are kept. */
export function ensurePrometheusFiles({ prometheusDirectory }: ClusterDirectory): void {
  for (const name of ['prometheus.yml', RULES, 'alertmanager.yml', 'alertmanagers/none.json']) {
    const path = join(prometheusDirectory, name);
    if (!existsSync(path)) writeFile(path, readTextOrFail(join(SUPPLIED, name)));
  }
}

/** Prometheus notices a change of this file by itself. */
export function writeTargets(
  clusterDir: ClusterDirectory,
  targets: readonly MachineTarget[],
): void {
  const groups = targets
    .filter(({ hasOrderer }) => hasOrderer)
    .map(({ name, host }) => ({
      targets: [`${host}:${variablesOf(clusterDir, name).CAIRN_OPERATIONS_PORT ?? 9100}`],
      labels: { instance: name },
    }));
  const path = join(clusterDir.prometheusDirectory, 'targets', 'cairn.json');
  writeIfDifferent(path, `${JSON.stringify(groups, null, 2)}\n`);
}

/** The rules must match the metrics of the release that the machines run. */
export function writeAlertRules(
  clusterDir: ClusterDirectory,
  release: Package,
  observer: Observer,
) {
  const path = join(clusterDir.prometheusDirectory, RULES);
  const rules = release.files[`prometheus/${RULES}`];
  if (existsSync(path) && readTextOrFail(path) === rules) return;
  writeFile(path, rules);
  observer.onProgress(`Updated ${path}. If Prometheus is running, reload it.`);
}
