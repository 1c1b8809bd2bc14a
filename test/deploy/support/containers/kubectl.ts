/**
 * A stand-in for the manual's `kubectl` commands, and for the controllers and kubelets that act on
 * them. The real kubectl renders the overlay. Pod orderer-1 runs on the machine orderer1, and
 * the archiver on the machine archive.
 */
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { basename, join } from 'node:path';
import { pipeline } from 'node:stream';
import { parseAllDocuments } from 'yaml';
import type { Manifest } from '../manifests.ts';
import { commandFor, image, shell, start, stop, updateNats } from './runtime.ts';

type Spec = Manifest['spec'];

const APPLIED = '/mnt/applied.yaml';
const createdFile = (kind: string, name: string): string =>
  `/mnt/${kind.toLowerCase()}-${name}.json`;
const claimOf = (number: string): string => `/mnt/claim-${number}`;
const readJson = (path: string): Spec => JSON.parse(readFileSync(path, 'utf8'));

let applied: Manifest[] | undefined;

/** `name` may omit the hash that Kustomize appends. */
function find(kind: string, name: string): Manifest | undefined {
  applied ??= parseAllDocuments(readFileSync(APPLIED, 'utf8')).map((each) => each.toJS());
  if (existsSync(createdFile(kind, name))) return readJson(createdFile(kind, name));
  return applied.find((each) => each.kind === kind && each.metadata.name.startsWith(name));
}

/** Like the kubelet, leaves root as the owner, and grants access only through `fsGroup`. */
function prepareVolume({ configMap, secret }: Spec, fsGroup: number): string {
  const directory = mkdtempSync('/mnt/volume-');
  const source = configMap ?? secret;
  const found = source && find(secret ? 'Secret' : 'ConfigMap', source.secretName ?? source.name);
  if (source && !found && !source.optional)
    throw new Error(`${JSON.stringify(source)} is missing.`);
  for (const [key, text] of Object.entries<string>(found?.data ?? {})) {
    mkdirSync(join(directory, '..data'), { recursive: true });
    const mode = (source.defaultMode ?? 0o644) | 0o440;
    writeFileSync(join(directory, '..data', key), text, {
      mode,
      encoding: secret ? 'base64' : 'utf8',
    });
  }
  shell(`cd ${directory}; ${found ? 'ln -s ..data/* .;' : ''} chgrp -R ${fsGroup} .; chmod 2777 .`);
  return directory;
}

interface Pod {
  readonly spec: Spec;
  readonly fields: Record<string, string | undefined>;
  readonly volumes: Record<string, string>;
}

function preparePod(owner: Manifest, number = ''): Pod {
  const { spec } = (owner.spec.jobTemplate ?? owner).spec.template;
  const { fsGroup } = spec.securityContext;
  const volumes: Pod['volumes'] = {};
  for (const volume of spec.volumes) volumes[volume.name] = prepareVolume(volume, fsGroup);
  for (const { metadata } of owner.spec.volumeClaimTemplates ?? []) {
    shell(`install -d -g ${fsGroup} -m 2775 ${claimOf(number)}`);
    volumes[metadata.name] = claimOf(number);
  }
  const fields = {
    'metadata.namespace': owner.metadata.namespace,
    "metadata.labels['apps.kubernetes.io/pod-index']": number,
  };
  return { spec, fields, volumes };
}

function prepareContainer(
  { spec, fields, volumes }: Pod,
  container: Spec,
  words?: string[],
): string {
  const environment: Record<string, string> = {};
  const expand = (text: string): string =>
    text.replace(/\$\((\w+)\)/g, (all, name) => environment[name] ?? all);
  for (const { configMapRef } of container.envFrom ?? []) {
    Object.assign(environment, find('ConfigMap', configMapRef.name)!.data);
  }
  for (const { name, value, valueFrom } of container.env ?? []) {
    environment[name] = expand(value ?? fields[valueFrom.fieldRef.fieldPath] ?? '');
  }
  const { command = image.Entrypoint, args = [] } = container;
  return commandFor({
    command: words ?? [...command, ...args].map(expand),
    environment,
    user: `${spec.securityContext.runAsUser}:${spec.securityContext.runAsGroup}`,
    isRootReadOnly: container.securityContext.readOnlyRootFilesystem,
    mounts: container.volumeMounts.map(({ name, mountPath, subPathExpr = '', readOnly }: Spec) => ({
      source: join(volumes[name]!, expand(subPathExpr)),
      target: mountPath,
      isReadOnly: readOnly === true,
    })),
  });
}

function scriptOf(pod: Pod): string {
  const { initContainers = [], containers } = pod.spec;
  const first = initContainers.map((container: Spec) => prepareContainer(pod, container));
  const [main, ...others] = containers.map((container: Spec) => prepareContainer(pod, container));
  return [...first, ...others.map((other: string) => `${other} &`), `exec ${main}`].join('\n');
}

/** Starts the missing pods and stops the surplus ones. A running pod keeps its old Secret. */
function reconcile(): void {
  const set = find('StatefulSet', 'orderer')!;
  const hosts = readFileSync('/etc/hosts', 'utf8');
  for (let number = 1; hosts.includes(` orderer${number}\n`); number++) {
    const machine = `orderer${number}`;
    const isRunning = existsSync(`/mnt/${machine}.pid`);
    const isWanted = number <= set.spec.replicas;
    if (isRunning && !isWanted) stop(machine);
    if (isRunning || !isWanted) continue;
    const pod = preparePod(set, `${number}`);
    writeFileSync(`/mnt/pod-${number}.json`, JSON.stringify(pod));
    start(machine, scriptOf(pod));
  }
  const archiver = find('StatefulSet', 'archiver');
  if (archiver === undefined || existsSync('/mnt/archive.pid')) return;
  start('archive', scriptOf(preparePod(archiver, 'archive')));
}

function create(kind: string, name: string, data: Record<string, string>): void {
  writeFileSync(createdFile(kind, name), JSON.stringify({ data }), { flag: 'wx' });
}

const args = process.argv.slice(2);

/** Each key is a regular expression, whose groups become the arguments. */
const commands: Record<string, (...groups: string[]) => void> = {
  // There is only one namespace, NATS reloads immediately, and every volume is retained.
  '(?:config set-context|rollout status|get pvc|patch pv) .*': () => {},
  'apply --server-side --kustomize \\.': () => {
    shell(`${process.env.REAL_KUBECTL} kustomize ${process.cwd()} >${APPLIED}`);
    writeFileSync('/mnt/users.conf', find('ConfigMap', 'nats-users')!.data['users.conf']);
    updateNats('/mnt/users.conf');
    reconcile();
  },
  'create job \\S+ --from cronjob/(\\S+)': (name) =>
    shell(scriptOf(preparePod(find('CronJob', name)!))),
  'create configmap (\\S+) --from-literal (\\w+)=(\\w+)': (name, key, value) =>
    create('ConfigMap', name, { [key]: value }),
  'create configmap (\\S+) --from-file (\\S+)': (name, path) =>
    create('ConfigMap', name, { [basename(path)]: readFileSync(path, 'utf8') }),
  'create secret generic (\\S+) --from-file (\\S+)': (name, path) =>
    create('Secret', name, { [basename(path)]: readFileSync(path, 'base64') }),
  'delete configmap (\\S+)': (name) => rmSync(createdFile('ConfigMap', name)),
  'delete pod archiver-0': () => {
    stop('archive');
    reconcile();
  },
  'delete pvc data-orderer-(\\d) --wait=false': (number) =>
    shell(`mv ${claimOf(number)} $(mktemp -d /mnt/released-XXXXXX)`),
  'delete pod orderer-(\\d)': (number) => {
    stop(`orderer${number}`);
    reconcile();
  },
  'exec --stdin orderer-(\\d) --container (\\S+) -- .*': (number, name) => {
    const pod: Pod = readJson(`/mnt/pod-${number}.json`);
    const container = pod.spec.initContainers.find((each: Spec) => each.name === name);
    shell(prepareContainer(pod, container, args.slice(args.indexOf('--') + 1)), `orderer${number}`);
  },
  'port-forward service/nats (\\d+):(\\d+)': (local, remote) =>
    createServer((socket) =>
      pipeline(socket, connect(Number(remote), 'nats'), socket, () => {}),
    ).listen(Number(local), '127.0.0.1'),
};

function run(line: string): void {
  for (const [pattern, command] of Object.entries(commands)) {
    const match = new RegExp(`^${pattern}$`, 's').exec(line);
    if (match === null) continue;
    command(...match.slice(1));
    return;
  }
  throw new Error(`The stand-in does not support "kubectl ${line}".`);
}

run(args.join(' '));
