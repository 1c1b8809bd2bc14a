import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { checkout } from '../docs/checkout.ts';
import { faultsOf, type Manifest, manifestsIn, podOf } from './support/manifests.ts';

const source = (path: string): Manifest[] =>
  manifestsIn(readFileSync(join(checkout, 'deploy', 'kubernetes', path), 'utf8'));

const written = [
  ...['base/nats.yaml', 'base/orderer.yaml', 'base/founding.yaml', 'monitoring/rules.yaml'],
  ...['monitoring/service-monitor.yaml', 'overlays/development/namespace.yaml'],
  ...['overlays/production/namespace.yaml', 'components/archiver/archiver.yaml'],
];

describe('the source manifests', () => {
  test.each(written)('%s matches the Kubernetes schemas', (path) => {
    const manifests = source(path);
    expect(manifests.length).toBeGreaterThan(0);
    expect(manifests.flatMap(faultsOf)).toEqual([]);
  });

  test('are all covered by these tests', () => {
    const folder = join(checkout, 'deploy', 'kubernetes');
    const found = readdirSync(folder, { recursive: true, encoding: 'utf8' })
      .filter((path) => path.endsWith('.yaml') && !path.includes('/cluster/'))
      .filter((path) => !path.endsWith('kustomization.yaml'));
    expect(found.sort()).toEqual([...written].sort());
  });

  test.each([
    ['a field that is misspelt', 'readOnlyRootFilesystem', 'readOnlyRootFileSystem'],
    ['a section that is misspelt', 'updateStrategy', 'updateStratgy'],
    ['a number that is a word', 'replicas: 3', 'replicas: three'],
    ['a kind that does not exist', 'kind: PodDisruptionBudget', 'kind: DisruptionBudget'],
    ['a value that is not allowed', 'Parallel', 'AllAtOnce'],
  ])('would fail validation with %s', (_what, from, to) => {
    const text = readFileSync(join(checkout, 'deploy/kubernetes/base/orderer.yaml'), 'utf8');
    expect(text).toContain(from);
    expect(manifestsIn(text.replace(from, to)).flatMap(faultsOf)).not.toEqual([]);
  });

  test('run nothing as root, with privileges, or with a writable root file system', () => {
    const pods = written.flatMap(source).flatMap((manifest) => podOf(manifest) ?? []);
    expect(pods).toHaveLength(4);
    for (const pod of pods) {
      expect(pod).toMatchObject({
        automountServiceAccountToken: false,
        enableServiceLinks: false,
        securityContext: { runAsNonRoot: true, seccompProfile: { type: 'RuntimeDefault' } },
      });
      for (const container of [...pod.containers, ...(pod.initContainers ?? [])]) {
        expect(container.securityContext).toEqual({
          allowPrivilegeEscalation: false,
          readOnlyRootFilesystem: true,
          capabilities: { drop: ['ALL'] },
        });
        expect(container.resources.limits.memory).toMatch(/i$/);
      }
    }
  });
});
