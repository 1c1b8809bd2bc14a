/** Checks that the supplied files can share Grafana and Flux with other products. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { kustomize, overlays, prepareOverlay } from '../deploy/support/overlays.ts';
import { checkout, listFiles } from '../docs/checkout.ts';
import { temporaryFolder } from '../support/folder.ts';
import { hasProgram } from '../support/programs.ts';

/** Flux replaces `${NAME}` and the escape `$$`. It leaves `$NAME` and `$(NAME)` alone. */
const FLUX_SYNTAX = /\$[{$]/;

describe.skipIf(!hasProgram('kubectl'))('on Kubernetes,', { timeout: 60_000 }, () => {
  test("the sidecar's files are named after Cairn, in the ConfigMaps of earlier releases", () => {
    const maps = kustomize(join(checkout, 'grafana'));
    expect(maps.map(({ metadata }) => metadata.name).sort()).toEqual([
      'cairn-channel-dashboard',
      'cairn-dashboards',
    ]);
    const files = maps.flatMap(({ data }) => Object.entries<string>(data));
    expect(files).toHaveLength(4);
    for (const [key, text] of files) {
      expect(key).toMatch(/^cairn-/);
      expect(key).toBe(`${JSON.parse(text).uid}.json`);
    }
  });

  test.each(overlays)(
    "Flux's substitution changes nothing in the overlay %s",
    async (name, count) => {
      const overlay = await prepareOverlay(temporaryFolder(), name, count);
      const monitoring = join(checkout, 'deploy', 'kubernetes', 'monitoring');
      const affected = [overlay, monitoring]
        .flatMap((directory) => kustomize(directory))
        .filter((manifest) => FLUX_SYNTAX.test(JSON.stringify(manifest)));
      expect(affected.length).toBeGreaterThan(0);
      for (const { kind, metadata } of affected) {
        expect(metadata, `${kind} ${metadata.name}`).toMatchObject({
          annotations: { 'kustomize.toolkit.fluxcd.io/substitute': 'disabled' },
        });
      }
    },
  );
});

describe("Grafana's dashboard provider", () => {
  const folder = 'grafana/provisioning';
  const read = (path: string) =>
    parse(readFileSync(join(checkout, folder, path), 'utf8')).providers;

  test('of earlier releases keeps its path, and stays alone in its directory', () => {
    expect(read('dashboards/cairn.yaml')).toMatchObject([
      { name: 'Cairn', folder: 'Cairn', options: { path: '/etc/grafana/dashboards' } },
    ]);
    expect(listFiles().filter((path) => path.startsWith(`${folder}/dashboards/`))).toHaveLength(1);
  });

  test('for a shared Grafana differs only in having its own directory', () => {
    const [earlier] = read('dashboards/cairn.yaml');
    expect(read('cairn-dashboards.yaml')).toEqual([
      { ...earlier, options: { path: '/etc/grafana/cairn-dashboards' } },
    ]);
  });
});
