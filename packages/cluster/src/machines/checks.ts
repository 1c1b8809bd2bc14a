/** Finds the reasons why a machine must not be changed. The functions are pure. */
import { formatList } from '@cairn/toolkit';
import { certificatesIn } from '../directory/organization-file.ts';
import type { Facts } from './inspect.ts';
import { digestOf, loginPathOf, type MachineTarget, type ManagedFile } from './layout.ts';
import { findLostLines } from './settings-files.ts';
import { seedPathOf } from './signing-seed.ts';
import { labelOf } from './ssh.ts';

const NODE_VERSION_MIN = '26.1.0';
/** The units pass keys with `LoadCredential` and `%d`. */
const SYSTEMD_VERSION_MIN = 251;
const LINES_LISTED_MAX = 5;

/** Returns one sentence that names everything that the machine lacks, or nothing. */
export function findMissingPrerequisites(
  target: MachineTarget,
  facts: Facts,
  natsHosts: readonly string[],
) {
  const { nodeVersion, systemdVersion, unresolvedHosts } = facts;
  const lacking = facts.missingPrograms.map((name) => `${name} in /usr/local/bin or /usr/bin`);
  if (nodeVersion?.localeCompare(NODE_VERSION_MIN, 'en', { numeric: true }) === -1)
    lacking.push(`Node.js ${NODE_VERSION_MIN} or later, instead of ${nodeVersion}`);
  if (systemdVersion === null) lacking.push('a running systemd');
  else if (systemdVersion < SYSTEMD_VERSION_MIN)
    lacking.push(`systemd ${SYSTEMD_VERSION_MIN} or later, instead of ${systemdVersion}`);
  // The name of a lost machine may be gone, so one NATS server is enough.
  if (natsHosts.length > 0 && unresolvedHosts.length === natsHosts.length)
    lacking.push(`an address for ${unresolvedHosts.join(', ')} in DNS or /etc/hosts`);
  return lacking.length === 0 ? [] : [`${labelOf(target)} needs ${lacking.join('; ')}.`];
}

/** What the cluster directory knows about a machine. */
export interface Identity {
  readonly files: readonly ManagedFile[];
  /** The orderer's public signing key, or null if it has none yet. */
  readonly signingKey: string | null;
  readonly authorities: string;
}

/** Clusters can use the same names, so only keys show that a machine belongs to this one. */
export function findOwnershipProblems(
  target: MachineTarget,
  facts: Facts,
  identity: Identity,
): string[] {
  const { name, hasOrderer } = target;
  const label = labelOf(target);
  const others = facts.residents.filter((each) => each !== name);
  if (others.length > 0) {
    return [
      `${label} has keys or data of ${others.join(', ')}. Check the host. If that orderer is retired, move its files out of /etc/cairn/keys and /var/lib/cairn.`,
    ];
  }
  const login = identity.files.find(({ path }) => path === loginPathOf(name))?.content;
  const hasLogin = login != null && facts.files.get(loginPathOf(name))?.digest === digestOf(login);
  const hasKey = facts.signingKey !== null && facts.signingKey === identity.signingKey;
  const [own, theirs] = [identity.authorities, facts.authorities].map((text) =>
    certificatesIn(text).map(({ fingerprint256 }) => fingerprint256),
  ) as [string[], string[]];
  const hasOtherAuthority = theirs.length > 0 && !theirs.some((each) => own.includes(each));
  if (
    !hasLogin &&
    !hasKey &&
    (hasOtherAuthority || (facts.hasSeed && (hasOrderer || !target.runsNats)))
  ) {
    return [
      `${label} belongs to another cluster, or to an earlier orderer named ${name}, because its keys in /etc/cairn do not match this cluster directory. Check the host and --dir.`,
    ];
  }
  if (!hasOrderer || facts.signingKey !== null) return [];
  if (facts.hasSeed) return [`${seedPathOf(name)} on ${label} is damaged. Restore it.`];
  return [];
}

/** Describes what an operator has set up on the machine itself, and a deployment would discard. */
export function findLocalEdits(
  target: MachineTarget,
  facts: Facts,
  files: readonly ManagedFile[],
  howToOverwrite: string,
) {
  const label = labelOf(target);
  const edits = files.flatMap(({ path, content, isSettings }) => {
    const present = facts.files.get(path);
    const lost = isSettings && present ? findLostLines(present.text, `${content ?? ''}`) : [];
    if (lost.length === 0) return [];
    // The lines themselves could hold a password.
    const lines = `${lost.length === 1 ? 'line' : 'lines'} ${formatList(lost, LINES_LISTED_MAX)}`;
    const destination = path.endsWith('.service')
      ? 'a drop-in ("systemctl edit")'
      : 'the cluster directory';
    return `${path} on ${label} has settings that would be lost (${lines}). Move them to ${destination}, or ${howToOverwrite}.`;
  });
  const server = `${label} runs a NATS server that Cairn did not set up. If nothing uses that server, ${howToOverwrite} to replace it.`;
  return target.runsNats && facts.hasOtherNats ? [...edits, server] : edits;
}
