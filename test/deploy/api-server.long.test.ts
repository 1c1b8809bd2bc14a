/** Applies the overlays to a real kube-apiserver, and runs the manual's procedures against it. */
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { checkout } from '../docs/checkout.ts';
import { cairnHere } from '../support/command.ts';
import { type GuardedDirectory, makeGuardedDirectory } from '../support/guarded-directory.ts';
import { once } from '../support/once.ts';
import { until } from '../support/until.ts';
import { type ControlPlane, missingPrograms, startControlPlane } from './support/api-server.ts';
import type { Manifest } from './support/manifests.ts';
import { commandsIn } from './support/manual.ts';
import { enableComponents, prepareOverlay } from './support/overlays.ts';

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

const applyAll = (items: readonly object[]): string =>
  `echo '${JSON.stringify({ apiVersion: 'v1', kind: 'List', items })}' | kubectl apply -f -`;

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

    test('the production overlay needs the Prometheus Operator only for its monitoring', async () => {
      const overlay = await prepareOverlay(join(directory.path, 'plain'), 'production', 5);
      await kubernetes.run(`kubectl apply --server-side --filename '${overlay}/namespace.yaml'`);
      const apply = `kubectl apply --server-side --dry-run=server --kustomize '${overlay}'`;
      await expect(kubernetes.run(apply)).rejects.toThrow('ServiceMonitor');
      const file = join(overlay, 'kustomization.yaml');
      writeFileSync(file, readFileSync(file, 'utf8').replace('  - ../../monitoring\n', ''));
      expect(await kubernetes.run(apply)).toContain('statefulset.apps/orderer');
    });

    async function defineOperatorResources(): Promise<void> {
      const items = ['ServiceMonitor', 'PrometheusRule'].map((kind) => definitionOf(kind));
      await kubernetes.run(applyAll(items));
      await until('the definitions are established', () =>
        kubernetes.run('kubectl get servicemonitors,prometheusrules').catch(() => null),
      );
    }

    async function applyOverlay(name: string, namespace: string, count: number): Promise<void> {
      await defineOperatorResources();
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
    }

    const applyDevelopment = once(() => applyOverlay('development', 'cairn-development', 3));
    const applyProduction = once(() => applyOverlay('production', 'cairn', 5));
    test('applies the development overlay twice, and admits its pods', applyDevelopment);
    test('applies the production overlay twice, and admits its pods', applyProduction);

    test('adds both components to a running deployment, and admits their pods', async () => {
      await applyProduction();
      const overlay = join(directory.path, 'deploy', 'kubernetes', 'overlays', 'production');
      enableComponents(overlay, 'https', 'archiver');
      const apply = `kubectl apply --server-side --validate=strict --kustomize '${overlay}'`;
      expect(await kubernetes.run(apply)).not.toMatch(/warning/i);
      const ports = 'kubectl -n cairn get service cairn -o jsonpath={.spec.ports[*].port}';
      expect(await kubernetes.run(ports)).toBe('443');
      await until(
        'the archiver exists',
        async () => (await podsOf('cairn', 'archiver')).length > 0,
      );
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
      await applyProduction();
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
      await kubernetes.run(
        [
          'kubectl delete pods,nodes --all',
          applyAll([...zones].map(nodeOf)),
          applyAll(copies),
        ].join('\n'),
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
      await applyProduction();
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

    test('an orderer gets a new volume after the loss of its node, and the old one is kept', async () => {
      await applyDevelopment();
      const namespace = 'cairn-development';
      const run = (script: string) =>
        kubernetes.run(
          `kubectl config set-context --current --namespace ${namespace} >/dev/null\n${script}`,
          100_000,
        );
      const read = (resource: string, path: string) =>
        run(`kubectl get ${resource} --ignore-not-found -o jsonpath={.${path}}`);
      const nodeOfPod = () => read('pod orderer-3', 'spec.nodeName');
      /** Adds a node with a local volume that is reserved for orderer3. */
      const addNode = (index: number) => {
        const node = nodeOf('a', index);
        const { name } = node.metadata;
        const onNode = { key: 'kubernetes.io/hostname', operator: 'In', values: [name] };
        const spec = {
          capacity: { storage: '1Gi' },
          accessModes: ['ReadWriteOnce'],
          persistentVolumeReclaimPolicy: 'Delete',
          claimRef: { namespace, name: 'data-orderer-3' },
          local: { path: '/data' },
          nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [onNode] }] } },
        };
        const volume = { apiVersion: 'v1', kind: 'PersistentVolume', metadata: { name }, spec };
        return run(`${applyAll([node, volume])}
          kubectl taint node ${name} node.kubernetes.io/not-ready-`);
      };
      await addNode(100);
      await until('the pod has a node', async () => (await nodeOfPod()) === 'node-a100', 60_000);
      const status = { conditions: [{ type: 'Ready', status: 'Unknown' }] };
      await run(
        `kubectl patch node node-a100 --subresource status -p '${JSON.stringify({ status })}'`,
      );

      const functions = commandsIn('containers.md#stop-an-orderer-for-maintenance')[1];
      const stopping = run(`${functions}stop_orderer 3`);
      await until('the pod is stuck', async () => {
        return (await read('pod orderer-3', 'metadata.deletionTimestamp')) !== '';
      });
      const [release] = commandsIn('containers.md#release-a-lost-kubernetes-node');
      await run(`node=node-a100\n${release}`);
      await stopping;
      await until('a new pod exists', async () => (await read('pod orderer-3', 'kind')) !== '');
      await run(`${functions}${commandsIn('containers.md#replace-a-lost-volume')[1]}`);

      await addNode(101);
      await until('the pod has moved', async () => (await nodeOfPod()) === 'node-a101', 60_000);
      expect(await read('pvc data-orderer-3', 'spec.volumeName')).toBe('node-a101');
      expect(await read('pv node-a100', 'spec.persistentVolumeReclaimPolicy')).toBe('Retain');
    });
  },
);
