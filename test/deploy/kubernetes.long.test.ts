/** Checks the overlays as `kubectl kustomize` renders them. */
import { chmodSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { loadOrdererConfig, type OrdererConfig } from '@cairn/daemon/config';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { checkout } from '../docs/checkout.ts';
import { type GuardedDirectory, makeGuardedDirectory } from '../support/guarded-directory.ts';
import { hasProgram } from '../support/programs.ts';
import { faultsOf, type Manifest, podOf } from './support/manifests.ts';
import { enableComponents, kustomize, overlays, prepareOverlay } from './support/overlays.ts';

describe.runIf(hasProgram('kubectl')).each(overlays)('the overlay %s', (overlay, count) => {
  let directory: GuardedDirectory;
  let place: string;
  let manifests: Manifest[];

  beforeAll(async () => {
    directory = makeGuardedDirectory('cairn-kubernetes-');
    place = await prepareOverlay(directory.path, overlay, count);
    manifests = kustomize(place);
  });
  afterAll(() => directory?.remove());

  /** Kustomize appends a hash to the names of generated resources. */
  const find = (kind: string, name: string): Manifest => {
    const found = manifests.find(
      (manifest) =>
        manifest.kind === kind &&
        new RegExp(`^${name}(-[a-z0-9]{10})?$`).test(manifest.metadata.name),
    );
    if (found === undefined) throw new Error(`There is no ${kind} ${name}.`);
    return found;
  };

  test('matches the Kubernetes schemas', () => {
    expect(manifests.flatMap(faultsOf)).toEqual([]);
  });

  test("gives the components the overlay's namespace and image", () => {
    enableComponents(place, 'https', 'archiver');
    const all = kustomize(place);
    expect(all.flatMap(faultsOf)).toEqual([]);
    const set = find('StatefulSet', 'orderer');
    const namespaces = new Set(all.map(({ metadata }) => metadata.namespace));
    expect(namespaces).toEqual(new Set([undefined, set.metadata.namespace]));
    const { image } = podOf(set).containers[0];
    const archiver = all.map(podOf).find((pod) => pod?.containers[0].name === 'archiver');
    expect(archiver.containers).toMatchObject([{ image }, { image }]);
  });

  test('refers only to resources that exist, all in one namespace', () => {
    const names = new Set(manifests.map(({ kind, metadata }) => `${kind}/${metadata.name}`));
    const sets = manifests.filter(({ kind }) => kind === 'StatefulSet').map(({ spec }) => spec);
    const volumes = manifests.flatMap((manifest) => podOf(manifest)?.volumes ?? []);
    const sources = volumes.flatMap((volume) => volume.projected?.sources ?? [volume]);
    const named = sources.flatMap(({ configMap, secret }) => [
      ...(configMap === undefined || configMap.optional ? [] : [`ConfigMap/${configMap.name}`]),
      ...(secret === undefined ? [] : [`Secret/${secret.secretName}`]),
    ]);
    expect(named).toHaveLength(6);
    expect(named.filter((name) => !names.has(name))).toEqual([]);
    expect(sets.filter(({ serviceName }) => !names.has(`Service/${serviceName}`))).toEqual([]);
    const namespaces = new Set(manifests.map(({ metadata }) => metadata.namespace));
    expect(namespaces).toEqual(
      new Set([
        undefined,
        find('Namespace', overlay === 'production' ? 'cairn' : 'cairn-development').metadata.name,
      ]),
    );
  });

  /** Recreates one pod's /etc/cairn locally, and returns it with the pod's environment. */
  function layOut(
    number: number,
    zone = '',
  ): { root: string; environment: Record<string, string> } {
    const { metadata, spec } = find('StatefulSet', 'orderer');
    const [container] = spec.template.spec.containers;
    const environment: Record<string, string> = {};
    const expand = (text: string): string =>
      text.replace(/\$\((\w+)\)/g, (_all, name) => environment[name] ?? '');
    for (const { name, value, valueFrom } of container.env) {
      const field: string = valueFrom?.fieldRef.fieldPath ?? '';
      const label = field.includes('topology.kubernetes.io/zone') ? zone : `${number}`;
      const found = field === 'metadata.namespace' ? `${metadata.namespace}` : label;
      environment[name] = value === undefined ? found : expand(value);
    }
    const root = join(directory.path, `pod${number}`);
    const sourceOf = {
      configuration: find('ConfigMap', 'orderer-configuration').data,
      keys: find('Secret', 'orderer-keys').data,
    } as Record<string, Record<string, string>>;
    for (const { name, mountPath, subPathExpr } of container.volumeMounts) {
      const files = sourceOf[name];
      if (files === undefined) continue;
      const bytes = (key: string): Buffer =>
        Buffer.from(files[key]!, name === 'configuration' ? 'utf8' : 'base64');
      mkdirSync(join(root, subPathExpr === undefined ? mountPath : join(mountPath, '..')), {
        recursive: true,
      });
      if (subPathExpr === undefined) {
        for (const key of Object.keys(files)) writeFileSync(join(root, mountPath, key), bytes(key));
      } else {
        // Only root could overwrite the read-only file that an earlier test left.
        rmSync(join(root, mountPath), { force: true });
        writeFileSync(join(root, mountPath), bytes(expand(subPathExpr)));
        chmodSync(join(root, mountPath), 0o400);
      }
    }
    return { root, environment };
  }

  const configOf = (number: number, zone = ''): OrdererConfig => {
    const { root, environment } = layOut(number, zone);
    const inRoot = Object.entries(environment).map(([name, value]) => [
      name,
      value.replace(/^\/etc\/cairn/, join(root, 'etc', 'cairn')),
    ]);
    const file = join(root, 'etc', 'cairn', 'orderers', `${environment.CAIRN_NAME}.yaml`);
    return loadOrdererConfig(file, Object.fromEntries(inRoot));
  };

  test('uses the zone label of a pod as its site, if the pod has that label', () => {
    expect(configOf(1, 'eu-west-1a').site).toBe('eu-west-1a');
    expect(configOf(1).site).toBeUndefined();
  });

  test('gives every pod a valid configuration and keys', () => {
    expect(find('StatefulSet', 'orderer').spec).toMatchObject({
      replicas: count,
      ordinals: { start: 1 },
    });
    const numbers = Array.from({ length: count }, (_, at) => at + 1);
    const configs = numbers.map((number) => configOf(number));
    expect(configs.map(({ name }) => name)).toEqual(numbers.map((number) => `orderer${number}`));
    const seeds = configs.map(({ keys }) => readFileSync(keys.signingSeedFile, 'utf8'));
    expect(new Set(seeds).size).toBe(count);
    for (const config of configs) {
      expect(config.directory).toBe('/var/lib/cairn');
      expect(config.http).toMatchObject({ host: '0.0.0.0', port: 8080 });
      expect(config.log.file).toBeUndefined();
      const { namespace } = find('Service', 'cairn').metadata;
      const names = ['cairn', `cairn.${namespace}`, '*.orderer', '*.svc.cluster.local'];
      expect(config.hosts).toEqual(expect.arrayContaining(names));
      const hosts = config.nats.servers.map((server) => new URL(server).hostname);
      expect(hosts).toEqual([
        'nats-0.nats-headless',
        'nats-1.nats-headless',
        'nats-2.nats-headless',
      ]);
    }
  });

  test('has a job that an operator can run to create the channels on all orderers', () => {
    const { spec } = find('CronJob', 'found-channels');
    expect(spec).toMatchObject({ suspend: true });
    const [{ args, env }] = spec.jobTemplate.spec.template.spec.containers;
    expect(args.slice(0, 2)).toEqual(['channel', 'create']);
    const members = env.find(({ name }: { name: string }) => name === 'CAIRN_MEMBERS').value;
    expect(members.split(',')).toHaveLength(count);
    const definitions = find('ConfigMap', 'channels').data;
    expect(Object.keys(definitions)).toEqual(['audit.yaml', 'mychannel.yaml']);
    const keys = find('Secret', 'administrator-key').data;
    expect(Object.keys(keys)).toEqual(['admin.nk', 'administrators.pub']);
    // The channels are created with two administrator keys, so that one stolen orderer seed is not
    // enough to start a second history.
    const administrators = Buffer.from(keys['administrators.pub'], 'base64').toString();
    expect(administrators).toMatch(/^(U[A-Z2-7]{55}\n){2}$/);
    expect(args).toContain('--dir=/var/lib/cairn');
    const { volumeMounts } = spec.jobTemplate.spec.template.spec.containers[0];
    expect(volumeMounts).toContainEqual(
      expect.objectContaining({ name: 'key', mountPath: '/var/lib/cairn/keys' }),
    );
  });

  test("gives the maintenance container the orderer's image, settings and mounts", () => {
    const { containers, initContainers } = podOf(find('StatefulSet', 'orderer'));
    const [{ image, env, volumeMounts }] = containers;
    expect(initContainers).toMatchObject([{ image, env, volumeMounts }]);
  });

  test('keeps a majority while nodes are drained one at a time', () => {
    expect(find('PodDisruptionBudget', 'orderer').spec.maxUnavailable).toBe(1);
    expect(find('PodDisruptionBudget', 'nats').spec.maxUnavailable).toBe(1);
    expect(count).toBeGreaterThanOrEqual(3);
  });

  test('never restarts an orderer automatically, because that could stop a majority', () => {
    expect(find('StatefulSet', 'orderer').spec).toMatchObject({
      podManagementPolicy: 'Parallel',
      updateStrategy: { type: 'OnDelete' },
    });
  });

  test('gives the NATS servers the configuration that compose and the tests use', () => {
    for (const name of ['nats-server.conf', 'nats-password.conf']) {
      const file = readFileSync(join(checkout, 'deploy', 'nats', name), 'utf8');
      expect(find('ConfigMap', 'nats-configuration').data[name]).toBe(file);
    }
    const { args, env } = find('StatefulSet', 'nats').spec.template.spec.containers[0];
    // A --cluster flag would discard the route password.
    expect(args).toEqual(['--config=/etc/nats/nats-password.conf', '--pid=/run/nats/nats.pid']);
    const { metadata, data } = find('Secret', 'nats-routes');
    const variables: Record<string, string> = {};
    for (const { name, value = '', valueFrom } of env) {
      const secret = valueFrom?.secretKeyRef;
      if (secret !== undefined) expect(secret.name).toBe(metadata.name);
      variables[name] = secret
        ? atob(data[secret.key])
        : value.replace(/\$\((\w+)\)/g, (_: string, other: string) => variables[other]);
    }
    const routes = variables.NATS_ROUTES!.slice(1, -1).split(',');
    expect(routes).toEqual(
      [0, 1, 2].map(
        (at) => `nats://route:${atob(data['route.password'])}@nats-${at}.nats-headless:6222`,
      ),
    );
  });

  test('includes monitoring and all dashboards if it expects the Prometheus operator', () => {
    const kinds = new Set(manifests.map(({ kind }) => kind));
    const isProduction = overlay === 'production';
    expect(kinds.has('ServiceMonitor') && kinds.has('PrometheusRule')).toBe(isProduction);
    if (!isProduction) return;
    const selected = { release: 'kube-prometheus-stack' };
    expect(find('ServiceMonitor', 'cairn').metadata.labels).toMatchObject(selected);
    expect(find('PrometheusRule', 'cairn').metadata.labels).toMatchObject(selected);
    const maps = ['cairn-dashboards', 'cairn-channel-dashboard'].map((name) =>
      find('ConfigMap', name),
    );
    for (const map of maps) {
      expect(map.metadata.labels).toMatchObject({ grafana_dashboard: '1' });
      expect(JSON.stringify(map).length).toBeLessThan(256 * 1024);
    }
    const files = readdirSync(join(checkout, 'grafana', 'dashboards'));
    expect(maps.flatMap(({ data }) => Object.keys(data)).sort()).toEqual(
      files
        .filter((file) => file.endsWith('.json'))
        .map((file) => `cairn-${file}`)
        .sort(),
    );
    const { selector, endpoints } = find('ServiceMonitor', 'cairn').spec;
    const { metadata: labelled, spec } = find('Service', 'orderer');
    expect(labelled.labels).toMatchObject(selector.matchLabels);
    const ports = spec.ports.map(({ name }: { name: string }) => name);
    expect(ports).toContain(endpoints[0].port);
  });
});
