import { existsSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { loadOrdererConfig, ordererSettings } from '@cairn/daemon/config';
import { inboxPrefixOf } from '@cairn/transport';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { checkout } from '../docs/checkout.ts';
import { manualPages } from '../docs/manual-pages.ts';
import { cairnHere } from '../support/command.ts';
import { type GuardedDirectory, makeGuardedDirectory } from '../support/guarded-directory.ts';
import { composeFile, composeServices } from './support/compose.ts';

const services = composeServices();
const folder = join(checkout, 'deploy', 'compose');
const ordererNames = ['orderer1', 'orderer2', 'orderer3', 'orderer4', 'orderer5'];

describe('the compose file', () => {
  test('has three NATS servers, five orderers, Prometheus and Grafana', () => {
    expect(Object.keys(services).sort()).toEqual(
      [
        ...[...ordererNames, 'nats1', 'nats2', 'nats3'],
        ...['admin', 'cairn', 'founding', 'grafana', 'init', 'prometheus'],
      ].sort(),
    );
  });

  test('pins every image to an exact version', () => {
    const images = Object.values(services).map(({ image }) => image);
    const foreign = images.filter((image) => image !== 'cairn:local');
    expect(foreign.filter((image) => !/:v?\d+\.\d+\.\d+(-[a-z]+)?$/.test(image))).toEqual([]);
  });

  test('builds its own image once from this repository, before any service needs it', () => {
    const builders = Object.entries(services).filter(([, { build }]) => build !== undefined);
    expect(builders.map(([name]) => name)).toEqual(['init']);
    expect(join(folder, builders[0]![1].build!.context, '/')).toBe(join(checkout, '/'));
  });

  test('publishes ports only on the loopback address', () => {
    const ports = Object.values(services).flatMap((service) => service.ports ?? []);
    expect(ports.length).toBeGreaterThan(10);
    expect(ports.filter((port) => !port.startsWith('127.0.0.1:'))).toEqual([]);
    const published = ports.map((port) => port.split(':')[1]);
    expect(new Set(published).size).toBe(published.length);
  });

  test('has a dependent service for every service that runs once and exits, because "up --wait" fails otherwise', () => {
    const started = Object.entries(services).filter(([, { profiles }]) => profiles === undefined);
    const ending = started.filter(([, { restart }]) => restart !== 'unless-stopped');
    expect(ending.map(([name]) => name).sort()).toEqual(['founding', 'init']);
    const awaited = started.flatMap(([, { depends_on = {} }]) =>
      Object.entries(depends_on)
        .filter(([, { condition }]) => condition === 'service_completed_successfully')
        .map(([name]) => name),
    );
    expect(ending.filter(([name]) => !awaited.includes(name))).toEqual([]);
  });

  test('gives the route password only to init, admin and the NATS servers', () => {
    const holders = Object.entries(services).filter(([, { volumes = [] }]) =>
      volumes.some((mount) => mount.startsWith('nats-users:')),
    );
    expect(holders.map(([name]) => name)).toEqual(['init', 'nats1', 'nats2', 'nats3', 'admin']);
    // This mount keeps the password out of the volume that the orderers share.
    expect(services.init?.volumes).toContain('nats-users:/etc/cairn/nats');
  });

  // Grafana's pkg/services/authn/authnimpl/registration.go registers these two password clients.
  test("disables both ways to log in as Grafana's default administrator", () => {
    expect(services.grafana?.environment).toMatchObject({
      GF_AUTH_DISABLE_LOGIN_FORM: 'true',
      GF_AUTH_BASIC_ENABLED: 'false',
      GF_AUTH_ANONYMOUS_ORG_ROLE: 'Viewer',
    });
  });

  test("enables none of Prometheus's unauthenticated write endpoints", () => {
    expect(services.prometheus?.command?.filter((flag) => /^--web\.enable/.test(flag))).toEqual([]);
  });

  test('publishes only ports that the manual lists', () => {
    const listed = manualPages().flatMap((page) => page.match(/(?<=^\| )\d{4}(?= )/gm) ?? []);
    const published = Object.values(services).flatMap(({ ports = [] }) => ports);
    const nats = ['nats-server.conf', 'nats-password.conf'].flatMap((name) => [
      ...readFileSync(join(folder, '..', 'nats', name), 'utf8').matchAll(
        /^ *(?:port|http):.*?(\d{4})"?$/gm,
      ),
    ]);
    const ports = [...published.map((each) => each.split(':')[2]), ...nats.map(([, port]) => port)];
    expect(listed).toEqual(expect.arrayContaining(ports));
  });

  test('bypasses a proxy for connections inside the deployment', () => {
    expect(services.nats1?.healthcheck?.test?.join(' ')).toContain('wget -Y off');
    const { PROMETHEUS_URL = '', NO_PROXY } = services.grafana!.environment!;
    expect(NO_PROXY).toBe(new URL(PROMETHEUS_URL).hostname);
  });

  test('does not run an orderer as process 1, because that process cannot send SIGKILL to itself', () => {
    for (const name of ordererNames) expect(services[name]?.init).toBe(true);
  });

  test('sets no project name, because a name would detach the volumes of existing deployments', () => {
    expect(readFileSync(composeFile, 'utf8')).not.toMatch(/^name:/m);
  });

  test('includes every directory that Prometheus watches', () => {
    const prometheus = join(checkout, 'deploy', 'prometheus');
    const text = readFileSync(join(prometheus, 'prometheus.yml'), 'utf8');
    const watched = [...text.matchAll(/files: \["(\w+)\//g)].map(([, name]) => name!);
    expect(watched.filter((name) => existsSync(join(prometheus, name)))).toEqual([
      'alertmanagers',
      'targets',
    ]);
  });

  test('mounts only paths that exist', () => {
    const mounted = Object.values(services).flatMap((service) => service.volumes ?? []);
    const paths = mounted.map((mount) => mount.split(':')[0]!).filter((path) => /^\./.test(path));
    expect(paths.length).toBeGreaterThan(3);
    expect(paths.filter((path) => !existsSync(join(folder, path)))).toEqual([]);
  });

  test('lists every orderer by name as a Prometheus target', () => {
    const targets = readFileSync(join(folder, 'targets', 'cairn.json'), 'utf8');
    const named = JSON.parse(targets).map(
      (entry: { targets: string[]; labels: { instance: string } }) => ({
        [entry.labels.instance]: entry.targets,
      }),
    );
    expect(named).toEqual(ordererNames.map((name) => ({ [name]: [`${name}:9100`] })));
  });

  test("mounts Prometheus's configuration and targets", () => {
    const mounts = services.prometheus?.volumes ?? [];
    expect(mounts).toContain('../prometheus:/etc/prometheus:ro');
    expect(mounts).toContain('./targets:/etc/prometheus/targets:ro');
  });

  test("mounts Grafana's dashboards where its provisioning expects them", () => {
    const mounts = services.grafana?.volumes ?? [];
    const provisioning = join(checkout, 'grafana', 'provisioning');
    const provider = readFileSync(join(provisioning, 'dashboards', 'cairn.yaml'), 'utf8');
    expect(provider).toContain('path: /etc/grafana/dashboards');
    expect(mounts).toContain('../../grafana/dashboards:/etc/grafana/dashboards:ro');
    const home = services.grafana?.environment?.GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH ?? '';
    expect(existsSync(join(checkout, 'grafana', 'dashboards', basename(home)))).toBe(true);
    const datasource = readFileSync(
      join(checkout, 'deploy/compose/datasources/prometheus.yaml'),
      'utf8',
    );
    expect(mounts).toContain('./datasources:/etc/grafana/provisioning/datasources:ro');
    expect(datasource, 'the released source').toMatch(/name: Prometheus\n +uid: prometheus\n/);
    const variables = [...datasource.matchAll(/\$\{(\w+)\}/g)].map(([, name = '']) => name);
    expect(variables.filter((name) => !(name in services.grafana!.environment!))).toEqual([]);
  });
});

test('the data source for an existing Grafana replaces none, and is not the default', () => {
  const text = readFileSync(
    join(checkout, 'grafana/provisioning/datasources/prometheus.yaml'),
    'utf8',
  );
  expect(text).toMatch(/name: Cairn Prometheus\n +uid: cairn-prometheus\n/);
  expect(text).not.toMatch(/isDefault|deleteDatasources|prune/);
});

describe('the service settings', () => {
  let directory: GuardedDirectory;
  beforeAll(async () => {
    directory = makeGuardedDirectory('cairn-compose-');
    const words = services.init!.command!.map((word) =>
      word.replace('/etc/cairn', directory.path).replace('/channels', join(checkout, 'channels')),
    );
    const made = await cairnHere(words);
    expect(made).toMatchObject({ exitCode: 0, stderr: '' });
  });
  afterAll(() => directory?.remove());

  /** Maps a path in the container's volume to the local output of init. */
  const here = (path: string): string => path.replace('/etc/cairn', directory.path);

  test.each(ordererNames)('form a valid configuration for %s', (name) => {
    const { command, environment, ports } = services[name]!;
    const [verb, flag, path = ''] = command!;
    expect([verb, flag]).toEqual(['orderer', '--config']);
    const { CAIRN_HTTP_USERS_FILE: usersFile = '' } = environment!;
    const config = loadOrdererConfig(here(path), {
      ...environment,
      CAIRN_HTTP_USERS_FILE: here(usersFile),
    });
    expect(config).toMatchObject({
      name,
      directory: '/var/lib/cairn',
      http: { host: '0.0.0.0', port: 8080 },
      operations: { host: '0.0.0.0', port: 9100 },
    });
    expect(config.nats.servers.map((url) => new URL(url).hostname)).toEqual([
      ...['nats1', 'nats2', 'nats3'],
    ]);
    expect(config.hosts).toEqual(ordererNames);
    expect(config.log.file).toBeUndefined();
    expect(ports?.map((port) => port.split(':').at(-1))).toEqual(['8080', '9100']);
  });

  test('use only environment variables that the orderer recognizes', () => {
    const known = ordererSettings.map(({ variable }) => variable);
    const used = ordererNames.flatMap((name) => Object.keys(services[name]!.environment!));
    expect(used.filter((variable) => !known.includes(variable))).toEqual([]);
  });

  test('refer to keys and users that init creates', () => {
    const users = readFileSync(here('/etc/cairn/nats/users.conf'), 'utf8');
    for (const { environment } of [services.cairn!, services.founding!]) {
      const { CAIRN_NKEY = '', CAIRN_USER, CAIRN_INBOX_PREFIX } = environment!;
      expect(existsSync(here(CAIRN_NKEY))).toBe(true);
      const inbox = CAIRN_USER === undefined ? CAIRN_INBOX_PREFIX : inboxPrefixOf(CAIRN_USER);
      expect(users).toContain(`"${inbox}.>"`);
    }
    const definitions = services.founding!.command![3]!;
    expect(services.founding!.volumes).toContain(`../../channels:${definitions}:ro`);
  });
});
