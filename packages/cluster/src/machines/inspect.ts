/** Collects the state of a machine in one connection, without changing anything. */
import { isIP } from 'node:net';
import { posix } from 'node:path';
import { parseJson } from '@cairn/transport';
import { z } from 'zod';
import type { TlsFiles } from '../lifecycle/authority.ts';
import { CERTIFICATE_PATH, TLS_KEY_PATH } from './certificates.ts';
import { type MachineRecord, parseRecord, REPORT_RECORD_COMMANDS } from './claim.ts';
import {
  AUTHORITY_PATH,
  type Effect,
  type MachineTarget,
  type ManagedFile,
  NATS_CONFIGURATION,
  type Service,
  unitOf,
} from './layout.ts';
import { INSTALL_LINK, type Package, rootOf } from './package.ts';
import { type Preflight, parsePreflight, preflightCommands } from './preflight.ts';
import { parseReportedKey, reportKeyCommands, seedPathOf } from './signing-seed.ts';
import { quote, RUN_DIRECTORY, runScript } from './ssh.ts';

export interface RemoteFile {
  readonly digest: string;
  readonly mode: string;
  readonly group: string;
  /** Empty unless it is a settings file. */
  readonly text: string;
}

export interface UnitState {
  readonly isRunning: boolean;
  readonly isEnabled: boolean;
}

export interface Facts {
  readonly hostname: string;
  /** Equal only if two hosts lead to the same machine. Clones can share all but the boot id. */
  readonly instance: string;
  readonly record: MachineRecord;
  readonly missingPrograms: readonly string[];
  /** Null if the program is missing, or if systemd is not running. */
  readonly nodeVersion: string | null;
  readonly systemdVersion: number | null;
  readonly unresolvedHosts: readonly string[];
  /** The orderers that have keys or data on the machine. */
  readonly residents: readonly string[];
  readonly hasSeed: boolean;
  /** Null if the seed is missing or damaged. */
  readonly signingKey: string | null;
  readonly hasData: boolean;
  readonly authorities: string;
  readonly tls: TlsFiles;
  /** The version in `/opt/cairn`, or null if Cairn is not installed. */
  readonly version: string | null;
  readonly isPackageInstalled: boolean;
  readonly isPackageSelected: boolean;
  readonly units: Readonly<Record<Service, UnitState>>;
  /** True if a NATS server runs without Cairn's configuration, as Debian's package starts one. */
  readonly hasOtherNats: boolean;
  /** The hosts of the NATS servers that this machine's server offers to its clients. */
  readonly advertisedHosts: readonly string[];
  /** The restarts and reloads that an interrupted run still owes. */
  readonly pending: readonly Effect[];
  readonly files: ReadonlyMap<string, RemoteFile>;
  readonly preflight: Preflight;
}

export interface Inspection {
  readonly files: readonly ManagedFile[];
  /** The files that the orderer reads, and that a deployment does not supply. */
  readonly operatorFiles: readonly string[];
  readonly release: Package | null;
  readonly dataPath: string;
  readonly natsHosts: readonly string[];
}

export const markerOf = (effect: Effect): string => `${RUN_DIRECTORY}/pending-${effect}`;

export const NATS_MONITOR_URL = 'http://127.0.0.1:8222';

/** Equal only on the same machine. */
export const INSTANCE_COMMAND =
  '{ uname -n; cat /etc/machine-id /proc/sys/kernel/random/boot_id; }';

/** Unlike `fetch`, this program never uses a proxy. It sends no secret, so any certificate will do. */
const HTTP_GET = `const url = process.argv[1];
require('node:' + url.split(':')[0]).get(url, { timeout: 5000, rejectUnauthorized: false }, (response) => {
  console.log(response.statusCode);
  response.pipe(process.stdout);
}).on('timeout', () => process.exit()).on('error', () => {})`;

/** Returns a command that prints the status code on one line, and then the body. */
export const httpGetCommand = (url: string): string => `node -e ${quote(HTTP_GET)} ${quote(url)}`;

const NATS_USERS_PATH = '/etc/cairn/nats/users.conf';

const EFFECTS: readonly Effect[] = ['nats', 'orderer', 'reload'];

function scriptOf(
  target: MachineTarget,
  { files, operatorFiles, release, dataPath, natsHosts }: Inspection,
): string {
  const programs = ['node', 'npm', 'systemd-sysusers'];
  if (target.runsNats) programs.push('nats-server', 'openssl');
  const names = natsHosts.filter((host) => isIP(host) === 0).map(quote);
  const paths = {
    seed: seedPathOf(target.name),
    data: `${dataPath}/data.mdb`,
    'nats-configuration': NATS_CONFIGURATION,
    ...(release !== null && { package: release.prefix }),
    ...Object.fromEntries(EFFECTS.map((effect) => [effect, markerOf(effect)])),
  };
  const unitLines = (['nats', 'orderer'] as const).map(
    (service) =>
      `systemctl show -p ActiveState -p UnitFileState ${quote(unitOf(target, service))} | report ${service}`,
  );
  const fileLines = files.map(({ path, isSettings }, at) => {
    const file = quote(path);
    const text = isSettings ? `; report text-${at} <${file}` : '';
    return `[ ! -f ${file} ] || { { sha256sum <${file}; stat -L -c '%a %G' ${file}; } | report file-${at}${text}; }`;
  });
  if (target.runsNats)
    unitLines.push(`${httpGetCommand(`${NATS_MONITOR_URL}/varz`)} | report nats-variables`);
  return `exec 2>/dev/null
uname -n | report hostname
${INSTANCE_COMMAND} | report instance
${REPORT_RECORD_COMMANDS}
for program in ${programs.join(' ')}; do command -v $program >/dev/null || echo $program; done | report missing
node --version | report node
[ ! -d /run/systemd/system ] || systemctl --version | report systemd
for host in ${names.join(' ')}; do getent hosts $host >/dev/null || echo $host; done | report unresolved
ls -d /etc/cairn/keys/*.signing.nk /var/lib/cairn/*/data.mdb | report residents
{ ${Object.entries(paths)
    .map(([name, path]) => `[ ! -e ${quote(path)} ] || echo ${name};`)
    .join(' ')} } | report present
cat ${AUTHORITY_PATH} | report authorities
cat ${CERTIFICATE_PATH} | report certificate
stat -L -c %Y ${NATS_USERS_PATH} | report nats-users-time
openssl pkey -in ${TLS_KEY_PATH} -pubout </dev/null | report tls-key
cat ${INSTALL_LINK}/packages/cli/package.json | report manifest
readlink ${INSTALL_LINK} | report selected
${reportKeyCommands(target.name)}${[...unitLines, ...fileLines].join('\n')}
${preflightCommands(target, files, operatorFiles)}`;
}

const wordsIn = (text: string): string[] => text.match(/\S+/g) ?? [];

/** A unit that is stopping or reloading may still hold a vote, unlike one that waits for a retry. */
const parseUnit = (text: string): UnitState => ({
  isRunning: /^ActiveState=(?:active|reloading|deactivating)$/m.test(text),
  isEnabled: /^UnitFileState=enabled$/m.test(text),
});

/** Ignores a directory that was moved aside, such as `orderer1.old`, and the orderer's own. */
export function parseResidents(listing: string, dataPath: string): string[] {
  const names = listing
    .split('\n')
    .filter((path) => path !== posix.join(dataPath, 'data.mdb'))
    .flatMap((path) => /\/([\w-]+)(?:\.signing\.nk|\/data\.mdb)$/.exec(path)?.[1] ?? []);
  return [...new Set(names)];
}

const natsVariablesSchema = z.object({ connect_urls: z.array(z.string()) });

function parseAdvertisedHosts(response: string): string[] {
  const variables = natsVariablesSchema.safeParse(parseJson(response.replace(/^.*\n/, ''))).data;
  return (variables?.connect_urls ?? []).flatMap((url) => /^([\w.-]+):\d+$/.exec(url)?.[1] ?? []);
}

const loadTimeSchema = z.object({ config_load_time: z.string() });

/** Release 0.14 removed its marker even if the server rejected the reload. */
export function isReloadOverdue(response: string, usersChangedAtS: string): boolean {
  const variables = loadTimeSchema.safeParse(parseJson(response.replace(/^.*\n/, ''))).data;
  return Date.parse(variables?.config_load_time ?? '') < 1000 * Number(usersChangedAtS);
}

const versionSchema = z.object({ version: z.string().regex(/^[\w.+-]{1,80}$/) });

export async function inspectMachine(
  target: MachineTarget,
  inspection: Inspection,
  signal: AbortSignal,
): Promise<Facts> {
  const { files, release } = inspection;
  const reported = await runScript(target, scriptOf(target, inspection), { signal });
  const present = wordsIn(reported('present'));
  if (isReloadOverdue(reported('nats-variables'), reported('nats-users-time')))
    present.push('reload');
  const entries = files.flatMap(({ path }, at): [string, RemoteFile][] => {
    const [digest, , mode = '', group = ''] = wordsIn(reported(`file-${at}`));
    return digest === undefined
      ? []
      : [[path, { digest, mode, group, text: reported(`text-${at}`) }]];
  });
  const systemd = /^systemd (\d+)/.exec(reported('systemd'))?.[1];
  const nats = parseUnit(reported('nats'));
  const hasOtherNats = nats.isRunning && !present.includes('nats-configuration');
  return {
    hostname: reported('hostname').trim().toLowerCase(),
    instance: reported('instance'),
    record: parseRecord(reported),
    missingPrograms: wordsIn(reported('missing')),
    nodeVersion: /^v(\d+\.\d+\.\d+)/.exec(reported('node'))?.[1] ?? null,
    systemdVersion: systemd === undefined ? null : Number(systemd),
    unresolvedHosts: wordsIn(reported('unresolved')),
    residents: parseResidents(reported('residents'), inspection.dataPath),
    hasSeed: present.includes('seed'),
    signingKey: parseReportedKey(reported('signing-key')),
    hasData: present.includes('data'),
    authorities: reported('authorities'),
    tls: { certificate: reported('certificate'), publicKey: reported('tls-key') },
    version: versionSchema.safeParse(parseJson(reported('manifest'))).data?.version ?? null,
    isPackageInstalled: present.includes('package'),
    isPackageSelected: release !== null && reported('selected').trim() === rootOf(release.prefix),
    units: {
      nats: { ...nats, isRunning: nats.isRunning && !hasOtherNats },
      orderer: parseUnit(reported('orderer')),
    },
    hasOtherNats,
    advertisedHosts: parseAdvertisedHosts(reported('nats-variables')),
    pending: EFFECTS.filter((effect) => present.includes(effect)),
    files: new Map(entries),
    preflight: parsePreflight(reported),
  };
}
