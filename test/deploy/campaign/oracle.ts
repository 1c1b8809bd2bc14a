/**
 * Checks that a deployment has taken effect. It uses neither the code nor the output of the command:
 * it reads the machines' files and processes, and tries every login and token on every machine.
 */
import { X509Certificate } from 'node:crypto';
import { until } from '../../support/until.ts';
import { administrator } from '../support/deployment.ts';
import { HOSTS, type Host, ordererOf } from './plan.ts';
import { requireNone, type Site } from './site.ts';

/** An orderer reads its HTTPS certificate every ten seconds. */
const CERTIFICATE_WAIT_MS = 60_000;

/** Maps relative paths to contents. Names that start with `@` describe the running services. */
type Snapshot = ReadonlyMap<string, string>;

const COPIED = 'nats/users.conf tls/ca.pem https.pem http-users.json http-access.json'.split(' ');

async function takeSnapshot(site: Site, machine: string, directory: string, script = '') {
  const patterns = [...COPIED, '*.env', '*.conf', 'orderers/*', 'keys/orderer?.nk', 'tls/nats.pem'];
  const output = await site.deployment.run(
    machine,
    `emit() { printf '%s ' "$1"; base64 -w 0; echo; }
    cd ${directory}
    for path in ${patterns.join(' ')}; do [ ! -f $path ] || emit $path <$path; done
    ${script}`,
  );
  const entries = [...output.matchAll(/^(\S+) (\S*)$/gm)];
  return new Map(
    entries.map(([, name, data]) => [name!, Buffer.from(data!, 'base64').toString('latin1')]),
  );
}

const snapshotOfMachine = (site: Site, host: Host): Promise<Snapshot> =>
  takeSnapshot(
    site,
    host,
    '/etc/cairn',
    `exec 2>/dev/null
    orderer=/proc/$(systemctl show --value -p MainPID cairn@${ordererOf(host)})
    nats=/proc/$(systemctl show --value -p MainPID nats-server)
    root=$(grep -o -m 1 '/opt/cairn-releases/[^/]*' $orderer/maps || :)/lib/node_modules/@cairn/cli
    cat $root/BUILD | emit @build
    cat $orderer/environ | tr '\\0' '\\n' | emit @orderer
    cat $nats/environ | tr '\\0' '\\n' | emit @nats
    cat /etc/systemd/system/cairn@.service /etc/systemd/system/nats-server.service nats-server.conf | emit @installed
    cat $root/deploy/systemd/cairn@.service $root/deploy/systemd/nats-server.service $root/deploy/nats/nats-server.conf | emit @packaged
    systemctl is-enabled cairn@${ordererOf(host)} nats-server | emit @enabled
    find . -name '*.env' -perm -o=r | emit @readable
    curl -s http://127.0.0.1:8222/routez | emit @routes`,
  );

const linesOf = (text = ''): string[] => text.split('\n').filter((line) => !/^\s*(#|$)/.test(line));

const variablesIn = (...texts: (string | undefined)[]): Map<string, string> =>
  new Map(texts.flatMap(linesOf).map((line) => line.split(/=(.*)/, 2) as [string, string]));

const fingerprintOf = (pem = ''): string => new X509Certificate(pem).fingerprint256;

function* compareFiles(host: Host, wanted: Snapshot, found: Snapshot): Generator<string> {
  const name = ordererOf(host);
  const pins = [...wanted.keys()].filter((path) => path.match(`^orderers/${name}\\..*genesis$`));
  for (const path of [...COPIED, `keys/${name}.nk`, ...pins])
    if (found.get(path) !== wanted.get(path)) yield `${path} differs`;
  // A deployment adds a comment to these files, and the machine's own name to CAIRN_HOSTS.
  const essenceOf = (text?: string) =>
    linesOf(text)
      .filter((line) => !line.startsWith('CAIRN_HOSTS='))
      .join('\n');
  for (const path of ['cairn.env', `${name}.env`, `orderers/${name}.yaml`])
    if (essenceOf(found.get(path)) !== essenceOf(wanted.get(path))) yield `${path} differs`;
  if (essenceOf(found.get('@installed')) !== essenceOf(found.get('@packaged')))
    yield 'the units or nats-server.conf differ from those of the running package';
  for (const path of linesOf(found.get('@readable'))) yield `everyone can read ${path}`;
}

function* compareServices(host: Host, wanted: Snapshot, found: Snapshot): Generator<string> {
  const settings = variablesIn(wanted.get('cairn.env'), wanted.get(`${ordererOf(host)}.env`));
  const running = variablesIn(found.get('@orderer'));
  const isSetByUnit = (name: string) => found.get('@packaged')!.includes(`\nEnvironment=${name}=`);
  for (const name of new Set([...settings.keys(), ...running.keys()])) {
    if (!name.startsWith('CAIRN_') || (!settings.has(name) && isSetByUnit(name))) continue;
    const value = name === 'CAIRN_HOSTS' ? `${settings.get(name)},${host}` : settings.get(name);
    if (running.get(name) !== value)
      yield `the orderer runs with ${name}=${running.get(name)} instead of ${value}`;
  }
  if (variablesIn(found.get('@nats')).get('NATS_ROUTES') !== settings.get('NATS_ROUTES'))
    yield 'NATS runs with other routes';
  if (found.get('@enabled') !== 'enabled\nenabled\n') yield 'a service would not start at boot';
  const { routes = [] } = JSON.parse(found.get('@routes') || '{}') as {
    routes?: { remote_name: string }[];
  };
  const peers = [...new Set(routes.map((route) => route.remote_name))].sort();
  if (`${peers}` !== `${HOSTS.filter((other) => other !== host)}`)
    yield `NATS has routes to [${peers}]`;
}

/** The valid credentials are the control: a server that refuses everyone does not pass. */
async function findAccessProblems(site: Site, machines: readonly Snapshot[]): Promise<string[]> {
  const credentials = [...site.valid, ...site.revoked];
  const attempts = HOSTS.flatMap((host) => credentials.map((each) => ({ ...each, host })));
  const results = await site.probe('tryCredentials', attempts);
  const problems = attempts.flatMap(({ host, kind, name }, at) => {
    const { outcome, certificate } = results[at]!;
    const isRevoked = site.revoked.some((each) => each.name === name);
    if (outcome !== (isRevoked ? 'refused' : 'accepted'))
      return `${host}: the ${isRevoked ? 'revoked' : 'valid'} ${kind} ${name}: ${outcome}`;
    if (kind === 'token') return [];
    const installed = fingerprintOf(machines[HOSTS.indexOf(host)]!.get('tls/nats.pem'));
    const isCurrent = certificate === installed && !site.replacedCertificates.includes(installed);
    return isCurrent ? [] : `${host}: NATS presents an outdated certificate`;
  });
  return [...new Set(problems)];
}

/** Throws unless every machine matches the directory, and refuses every revoked login and token. */
export async function requireDeployed(site: Site, directory: string): Promise<void> {
  const build = 'tar -xzOf package.tgz package/BUILD | emit @build';
  const [wanted, ...machines] = await Promise.all([
    takeSnapshot(site, administrator, directory, build),
    ...HOSTS.map((host) => snapshotOfMachine(site, host)),
  ]);
  const differences = HOSTS.flatMap((host, at) => {
    const found = machines[at]!;
    const problems = [
      ...compareFiles(host, wanted, found),
      ...compareServices(host, wanted, found),
    ];
    return problems.map((problem) => `${host}: ${problem}`);
  });
  const builds = [wanted, ...machines].map((snapshot) => snapshot.get('@build')!.trim());
  if (builds.some((each) => each !== site.packages.at(-1)))
    differences.push(
      `The directory and the machines have [${builds}], not ${site.packages.at(-1)}`,
    );
  requireNone(`Every machine must match ${directory}, and refuse the revoked credentials.`, [
    ...(await findAccessProblems(site, machines)),
    ...differences,
  ]);
  const anonymous = HOSTS.map((host) => ({ host, kind: 'token' as const, secret: 'none' }));
  const isServed = async () =>
    (await site.probe('tryCredentials', anonymous)).every(
      ({ certificate }) => certificate === fingerprintOf(wanted.get('https.pem')),
    ) || (await site.requireAvailability());
  await until('every orderer presents the HTTPS certificate', isServed, CERTIFICATE_WAIT_MS);
  // A new channel must accept a submission as soon as the command has succeeded.
  await site.requireAvailability();
}

/** Returns the fingerprints of the certificates that the NATS servers have now. */
export const readNatsCertificates = (site: Site): Promise<string[]> =>
  Promise.all(
    HOSTS.map(async (host) =>
      fingerprintOf(await site.deployment.run(host, 'cat /etc/cairn/tls/nats.pem')),
    ),
  );

/** Returns a value for each machine that changes with its version of a file of the directory. */
export const readCopiesOf = (site: Site, path: string): Promise<string[]> => {
  const target = path === 'package.tgz' ? '/opt/cairn/BUILD' : `/etc/cairn/${path}`;
  return Promise.all(HOSTS.map((host) => site.deployment.run(host, `cat ${target} 2>&1 || :`)));
};
