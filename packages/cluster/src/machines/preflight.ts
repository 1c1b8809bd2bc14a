/**
 * Finds out whether a machine's services could start with the files of a deployment. The commands
 * are part of the inspection, so they need no connection of their own, and they change nothing.
 */
import type { X509Certificate } from 'node:crypto';
import { findChainDefects } from '@cairn/http/certificate';
import { decodeText } from '@cairn/platform';
import { certificatesIn } from '../directory/organization-file.ts';
import { type MachineTarget, type ManagedFile, unitOf } from './layout.ts';
import { parseNatsComplaint, testNatsCommands } from './nats-check.ts';
import { labelOf, lastLinesOf, quote, type Reports } from './ssh.ts';

export interface PortHolder {
  readonly port: number;
  readonly program: string;
  readonly pid: string;
  /** Null unless the process is the main process of a unit. */
  readonly unit: string | null;
}

export interface Preflight {
  /** The programs that root can run but their service cannot, each with its real path. */
  readonly unusablePrograms: readonly { readonly name: string; readonly path: string }[];
  /** The operator's own files that the orderer could not read. */
  readonly unreadablePaths: readonly string[];
  /** The processes outside `nats-server.service` that listen on one of its ports. */
  readonly portHolders: readonly PortHolder[];
  readonly natsComplaint: string | null;
  /** A drop-in can give NATS credentials and variables that the test of its configuration lacks. */
  readonly isNatsCustomized: boolean;
  /** The machine's present HTTPS certificates, without their key. */
  readonly httpsChain: string;
}

const HTTPS_PATH = '/etc/cairn/https.pem';
const NATS_PORTS = [4222, 6222, 8222];
const NOBODY = 65_534;
/** The units set `ProtectHome` and `PrivateTmp`. */
const HIDDEN_DIRECTORIES = ['/home', '/root', '/run/user', '/tmp', '/var/tmp'];

/**
 * `can_use USER FLAG PATH` imitates the units, which hide the home and temporary directories. A
 * drop-in can lift those limits, so the checks do not apply to a unit that `is_customized`.
 */
const FUNCTIONS = `as_user() {
  if id "$1" >/dev/null; then who="--reuid=$1 --regid=$1 --init-groups"; else who='--reuid=${NOBODY} --regid=${NOBODY} --clear-groups'; fi
  shift; if setpriv $who true; then setpriv $who "$@"; else "$@"; fi
}
can_use() {
  case $(readlink -f "$3") in ${HIDDEN_DIRECTORIES.map((path) => `${path}/*`).join(' | ')}) return 1 ;; esac
  [ -f "$3" ] || return 1
  # The owner of a file may be a user that the deployment has yet to create.
  if [ "$2" = -r ] && ! id "$1" >/dev/null; then return 0; fi
  as_user "$1" test "$2" "$3"
}
is_customized() {
  for unit; do cat "/etc/systemd/system/$unit.service.d"/*.conf || true; done |
    grep -Eq '^ *(ExecStart|User|Group|SupplementaryGroups|ProtectHome|PrivateTmp|Bind|LoadCredential|Environment)'
}
check_program() {
  own=$(command -v "$2") || return 0
  for directory in $(echo "$PATH" | tr : ' '); do
    can_use "$1" -x "$directory/$2" || continue
    [ "$(as_user "$1" "$directory/$2" --version </dev/null)" != "$("$own" --version </dev/null)" ] || return 0
    break
  done
  echo "$2 $(readlink -f "$own")"
}`;

/** Reads `/proc`, because a minimal system has no `ss`. The state 0A means that a socket listens. */
const PORT_HOLDERS = `own=$(ls -l "/proc/$(systemctl show --value -p MainPID nats-server)/fd" || true)
cat /proc/net/tcp /proc/net/tcp6 |
  grep -E '^ *[0-9]+: [0-9A-F]+:(${NATS_PORTS.map((port) => port.toString(16).toUpperCase()).join('|')}) [^ ]+ 0A ' |
  while read -r _ address _ _ _ _ _ _ _ inode _; do
    case $own in *"socket:[$inode]"*) continue ;; esac
    pid=$(find /proc/[0-9]*/fd -lname "socket:?$inode?" -print -quit | cut -d / -f 3)
    [ -n "$pid" ] && ! grep -q '/nats-server\\.service$' "/proc/$pid/cgroup" || continue
    unit=$(grep -o -m 1 '[^/]*\\.service$' "/proc/$pid/cgroup") &&
      [ "$(systemctl show --value -p MainPID "$unit")" = "$pid" ] || unit=-
    echo "$((0x\${address#*:})) $pid $unit $(cat "/proc/$pid/comm")"
  done | report port-holders`;

export function preflightCommands(
  target: MachineTarget,
  files: readonly ManagedFile[],
  operatorFiles: readonly string[],
): string {
  const isCustomized = `is_customized cairn@ ${quote(unitOf(target, 'orderer'))}`;
  const orderer = `${isCustomized} || check_program cairn node | report unusable-node
${isCustomized} || for path in ${operatorFiles.map(quote).join(' ')}; do can_use cairn -r "$path" || printf '%s\\n' "$path"; done | report unreadable
cat ${HTTPS_PATH} | tr -d '\\r\\n' | grep -ao -e '-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----' | report https-chain`;
  const nats = `if is_customized nats-server; then echo yes | report nats-customized
else check_program nats-server nats-server | report unusable-nats; fi
${PORT_HOLDERS}
${testNatsCommands(target, files)} | report nats-complaint`;
  // A machine that is planned without any service is about to receive a new orderer.
  const runsNode = target.hasOrderer || !target.runsNats;
  return `${[FUNCTIONS, ...(runsNode ? [orderer] : []), ...(target.runsNats ? [nats] : [])].join('\n')}\n`;
}

const linesIn = (text: string): string[] => text.replace(/[^\P{Cc}\n]/gu, '').match(/.+/g) ?? [];

export function parsePreflight(reported: Reports): Preflight {
  return {
    unusablePrograms: linesIn(reported('unusable-node') + reported('unusable-nats')).map((line) => {
      const [name = '', ...path] = line.split(' ');
      return { name, path: path.join(' ') };
    }),
    unreadablePaths: linesIn(reported('unreadable')),
    portHolders: linesIn(reported('port-holders')).map((line) => {
      const [port, pid = '', unit = '-', ...program] = line.split(' ');
      return {
        port: Number(port),
        pid,
        unit: unit === '-' ? null : unit,
        program: program.join(' '),
      };
    }),
    natsComplaint: parseNatsComplaint(reported('nats-complaint')),
    isNatsCustomized: reported('nats-customized') !== '',
    httpsChain: reported('https-chain'),
  };
}

/** The list of users refers to no variable and no file, so a drop-in cannot explain its fault. */
const concernsUsers = (complaint: string): boolean => complaint.includes('/nats/users.conf');

const isDoubtful = ({ natsComplaint, isNatsCustomized }: Preflight): boolean =>
  natsComplaint !== null && isNatsCustomized && !concernsUsers(natsComplaint);

/** A doubtful complaint only warns. If it is right, the rollout stops at the first server. */
export function findStartWarnings(target: MachineTarget, preflight: Preflight): string[] {
  if (!isDoubtful(preflight)) return [];
  return [
    `The configuration of NATS on ${labelOf(target)} could not be validated, which may be due to a drop-in of its unit: ${preflight.natsComplaint}`,
  ];
}

/** Returns the reasons why a service would not start, or would not accept its new files. */
export function findStartProblems(
  target: MachineTarget,
  preflight: Preflight,
  files: readonly ManagedFile[],
  isLost: boolean,
): string[] {
  const label = labelOf(target);
  const { unusablePrograms, unreadablePaths, portHolders, natsComplaint, httpsChain } = preflight;
  const problems = unusablePrograms.map(
    ({ name, path }) =>
      `${name} on ${label} is ${path}, which its service cannot run. Install it for all users, outside the home directories, for example in /usr/local/bin.`,
  );
  for (const path of isLost ? [] : unreadablePaths) {
    problems.push(
      `The settings of ${label} refer to ${path}, which the user cairn cannot read there. Correct the setting, or put a readable file there, outside the home directories.`,
    );
  }
  for (const holder of portHolders) {
    const { port, program, pid, unit } = holder;
    if (portHolders.find((other) => other.pid === pid) !== holder) continue;
    const remedy =
      unit !== null && program === 'nats-server'
        ? `run "systemctl disable --now ${unit}" there`
        : 'stop it';
    problems.push(
      `${label} needs port ${port} for NATS, but ${program} (${unit ?? `process ${pid}`}) listens on it. If nothing uses that program, ${remedy}.`,
    );
  }
  if (natsComplaint !== null && !isDoubtful(preflight)) {
    const remedy = concernsUsers(natsComplaint)
      ? 'Run "cairn init" to regenerate nats/users.conf.'
      : 'Fix cairn.env or the files in nats in the cluster directory. "cairn init" regenerates nats/users.conf.';
    problems.push(`NATS on ${label} rejects the new configuration: ${natsComplaint} ${remedy}`);
  }
  return [...problems, ...findRenewalProblems(label, httpsChain, files)];
}

/**
 * An orderer rejects a broken renewal, and keeps its old certificate only until it restarts. A
 * certificate that has expired in place is no reason to hold back other changes.
 */
function findRenewalProblems(label: string, present: string, files: readonly ManagedFile[]) {
  const content = files.find(({ path }) => path === HTTPS_PATH)?.content ?? '';
  const [own, ...issuers] = certificatesIn(decodeText(Buffer.from(content), 'https.pem'));
  const [previous, ...previousIssuers] = certificatesIn(present);
  if (own === undefined || previous === undefined) return [];
  const textOf = (...chain: X509Certificate[]) => chain.join('');
  if (textOf(own, ...issuers) === textOf(previous, ...previousIssuers)) return [];
  return findChainDefects([own, ...issuers], [previous, ...previousIssuers])
    .filter(({ isBroken }) => isBroken)
    .map(({ reason }) =>
      lastLinesOf(`${label} would reject the new https.pem, which ${reason}.\nReplace that file.`),
    );
}
