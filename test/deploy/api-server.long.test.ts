/** Applies the overlays to a real kube-apiserver, and runs the manual's eviction loop against it. */
import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { checkout } from '../docs/checkout.ts';
import { cairnHere } from '../support/command.ts';
import { type GuardedDirectory, makeGuardedDirectory } from '../support/guarded-directory.ts';
import { until } from '../support/until.ts';
import { type ControlPlane, missingPrograms, startControlPlane } from './support/api-server.ts';
import type { Manifest } from './support/manifests.ts';

const skipped = ` (skipped: ${missingPrograms.join(', ')} not installed; run "npm test -- --long --install")`;
const page = readFileSync(join(checkout, 'docs', 'operations', 'upgrade.md'), 'utf8');
const [, loop = ''] = /^### Kubernetes$[\s\S]*?^```sh\n([\s\S]*?)^```$/m.exec(page) ?? [];

/** Accepts any content. kubernetes.test.ts validates these kinds against the operator's schemas. */
const definitionOf = (kind: string, plural = `${kind.toLowerCase()}s`) => ({
  apiVersion: 'apiextensions.k8s.io/v1',
  kind: 'CustomResourceDefinition',
  metadata: { name: `${plural}.monitoring.coreos.com` },
  spec: {
    group: 'monitoring.coreos.com',
    scope: 'Namespaced',
    names: { kind, plural },
    versions: [
      {
        name: 'v1',
        served: true,
        storage: true,
        schema: {
          openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true },
        },
      },
    ],
  },
});

describe.skipIf(missingPrograms.length > 0)(
  `a real kube-apiserver${missingPrograms.length > 0 ? skipped : ''}`,
  { timeout: 120_000 },
  () => {
    let directory: GuardedDirectory;
    let kubernetes: ControlPlane;

    beforeAll(async () => {
      directory = makeGuardedDirectory('cairn-apiserver-');
      for (const folder of ['deploy', 'grafana']) {
        const filter = (path: string): boolean => !/[\\/](node_modules|dist|cluster)$/.test(path);
        cpSync(join(checkout, folder), join(directory.path, folder), { recursive: true, filter });
      }
      kubernetes = await startControlPlane(directory.path);
      const items = ['ServiceMonitor', 'PrometheusRule'].map((kind) => definitionOf(kind));
      const list = JSON.stringify({ apiVersion: 'v1', kind: 'List', items });
      await kubernetes.run(`echo '${list}' | kubectl create -f -`);
      await until('the definitions are established', () =>
        kubernetes.run('kubectl get servicemonitors,prometheusrules').catch(() => null),
      );
    }, 120_000);

    afterAll(async () => {
      await kubernetes?.stop();
      await directory?.remove();
    });

    const podsOf = async (namespace: string, name: string): Promise<Manifest[]> =>
      JSON.parse(
        await kubernetes.run(
          `kubectl -n ${namespace} get pods -l app.kubernetes.io/name=${name} -o json`,
        ),
      ).items;

    test.each([
      ['development', 'cairn-development', 3],
      ['production', 'cairn', 5],
    ])('applies the %s overlay twice, and admits its pods', async (name, namespace, count) => {
      const overlay = join(directory.path, 'deploy', 'kubernetes', 'overlays', name);
      const words = ['init', '--dir', join(overlay, 'cluster'), '--orderers', `${count}`];
      const made = await cairnHere([...words, '--channels-dir', join(checkout, 'channels')]);
      expect(made.exitCode).toBe(0);
      const apply = `kubectl apply --server-side --validate=strict --kustomize '${overlay}'`;
      const found = `kubectl -n ${namespace} create job found --from cronjob/found-channels`;
      expect(await kubernetes.run(`${apply}\n${apply}\n${found}`)).not.toMatch(/warning/i);
      // The namespace enforces the "restricted" Pod Security Standard when a pod is created.
      const expected = { orderer: count, nats: 3, 'found-channels': 1 };
      for (const [app, pods] of Object.entries(expected)) {
        const exist = async () => (await podsOf(namespace, app)).length === pods;
        await until(`the pods of ${app} exist`, exist, 60_000);
      }
      const [nats] = await podsOf(namespace, 'nats');
      const variables: Manifest[] = nats!.spec.containers[0].env;
      const secret = variables.find(({ name }) => name === 'NATS_ROUTE_PASSWORD')!.valueFrom;
      const { name: secretName, key } = secret.secretKeyRef;
      const stored = await kubernetes.run(
        `kubectl -n ${namespace} get secret ${secretName} -o json`,
      );
      expect(atob(JSON.parse(stored).data[key])).toMatch(/^p[0-9a-f]{48}$/);
    });

    /** Reports pods as running, as a kubelet would. */
    function report(names: readonly string[], isReady: boolean): Promise<string> {
      const conditions = [{ type: 'Ready', status: isReady ? 'True' : 'False' }];
      const patch = JSON.stringify({ status: { phase: 'Running', conditions } });
      return kubernetes.run(
        `kubectl -n cairn patch pod ${names.join(' ')} --subresource status -p '${patch}'`,
      );
    }

    const budget = (field: string) =>
      kubernetes.run(`kubectl -n cairn get pdb orderer -o jsonpath={.status.${field}}`);
    const uidOf = ({ metadata }: Manifest): string => Object(metadata).uid;
    const isReady = ({ status }: Manifest): boolean => status.conditions?.[0]?.status === 'True';

    test.each([
      ['all orderers are ready', []],
      ['two orderers are not ready', ['orderer-1', 'orderer-2']],
    ])('the eviction loop replaces every pod when %s', async (_, unready: string[]) => {
      const before = await podsOf('cairn', 'orderer');
      await report(
        before.map(({ metadata }) => metadata.name),
        true,
      );
      if (unready.length > 0) await report(unready, false);
      const healthy = `${5 - unready.length}`;
      await until(
        'the budget is current',
        async () => (await budget('currentHealthy')) === healthy,
      );

      const old = new Set(before.map(uidOf));
      const evicting = kubernetes.run(loop.replace('sleep 5', 'sleep 0.3'), 90_000);
      evicting.catch(() => {});
      const readyCounts: number[] = [];
      await until(
        'every pod is replaced and ready',
        async () => {
          const pods = await podsOf('cairn', 'orderer');
          readyCounts.push(pods.filter(isReady).length);
          const replaced = pods.filter((pod) => !old.has(uidOf(pod)));
          const starting = replaced.filter((pod) => !isReady(pod));
          if (starting.length > 0)
            await report(
              starting.map(({ metadata }) => metadata.name),
              true,
            );
          return replaced.filter(isReady).length === 5;
        },
        90_000,
      );
      await evicting;
      // No ready pod is evicted while another pod is unavailable.
      expect(Math.min(...readyCounts)).toBe(Math.min(4, 5 - unready.length));
    });

    /** The first zone has much larger nodes, which the scheduler would otherwise prefer. */
    const nodeOf = (zone: string, index: number) => ({
      apiVersion: 'v1',
      kind: 'Node',
      metadata: {
        name: `node-${zone}${index}`,
        labels: {
          'kubernetes.io/hostname': `node-${zone}${index}`,
          ...(zone !== 'x' && { 'topology.kubernetes.io/zone': zone }),
        },
      },
      status: {
        capacity: {
          pods: 110,
          ...(zone === 'a' ? { cpu: 64, memory: '256Gi' } : { cpu: 3, memory: '3Gi' }),
        },
      },
    });

    /**
     * Schedules fresh copies of the production pods, without their volumes, on one node for each
     * letter of `zones`. The letter x is a node without a zone. Returns the nodes of each program.
     */
    async function schedule(zones: string): Promise<Record<string, string[]>> {
      const pods = [...(await podsOf('cairn', 'orderer')), ...(await podsOf('cairn', 'nats'))];
      const copies = pods.map(({ metadata: { name, labels }, spec }) => ({
        apiVersion: 'v1',
        kind: 'Pod',
        metadata: { name, labels },
        spec: {
          affinity: spec.affinity,
          topologySpreadConstraints: spec.topologySpreadConstraints,
          containers: [{ name: 'main', image: 'none', resources: spec.containers[0].resources }],
          // The API server taints a new node until its kubelet reports.
          tolerations: [{ key: 'node.kubernetes.io/not-ready', operator: 'Exists' }],
          terminationGracePeriodSeconds: 0,
        },
      }));
      const create = (items: readonly object[]) =>
        `echo '${JSON.stringify({ apiVersion: 'v1', kind: 'List', items })}' | kubectl create -f -`;
      await kubernetes.run(
        ['kubectl delete pods,nodes --all', create([...zones].map(nodeOf)), create(copies)].join(
          '\n',
        ),
      );
      const decided: Manifest[] = await until(
        'the scheduler has considered every pod',
        async () => {
          const { items } = JSON.parse(await kubernetes.run('kubectl get pods -o json'));
          const placed = items.filter(({ spec }: Manifest) => spec.nodeName !== undefined);
          const isDone = items.every(({ status }: Manifest) => status.conditions !== undefined);
          const expected = Math.min(5, zones.length) + Math.min(3, zones.length);
          return isDone && placed.length >= expected && placed;
        },
        60_000,
      );
      const nodesOf = (program: string): string[] =>
        decided
          .filter(({ metadata }) => metadata.name.startsWith(program))
          .map(({ spec }) => spec.nodeName);
      return { orderer: nodesOf('orderer'), nats: nodesOf('nats') };
    }

    test.each([
      ['two nodes', 'xx', [2], [2]],
      ['five nodes without zones', 'xxxxx', [5], [3]],
      ['three unequal zones', 'aaaaabbcc', [1, 2, 2], [1, 1, 1]],
    ])('production pods get separate nodes and zones on %s', async (_, zones, orderer, nats) => {
      const placed = await schedule(zones);
      for (const [program, perZone] of Object.entries({ orderer, nats })) {
        const nodes = placed[program]!;
        expect(new Set(nodes).size).toBe(nodes.length);
        const counts = [...new Set(zones)].map(
          (zone) => nodes.filter((node) => node.startsWith(`node-${zone}`)).length,
        );
        expect(counts.sort()).toEqual(perZone);
      }
    });
  },
);
