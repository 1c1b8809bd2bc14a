/**
 * Compares a machine with the cluster directory. The functions are pure, and a real run and
 * `--dry-run` share one plan.
 */

import { findCertificateFault } from '../lifecycle/authority.ts';
import { adviseFlag } from './advice.ts';
import {
  findLocalEdits,
  findMissingPrerequisites,
  findOwnershipProblems,
  type Identity,
} from './checks.ts';
import type { Facts } from './inspect.ts';
import {
  digestOf,
  type Effect,
  type MachineTarget,
  type ManagedFile,
  type Service,
  unitOf,
} from './layout.ts';
import type { Package } from './package.ts';
import { findStartProblems, findStartWarnings } from './preflight.ts';
import { effectsOfChange, stamp } from './settings-files.ts';
import { seedPathOf } from './signing-seed.ts';
import { labelOf } from './ssh.ts';

export interface PlanOptions {
  /** Undefined if the command has no such flag. */
  readonly overwrite?: boolean | undefined;
  readonly restart?: boolean;
  readonly renewCertificates?: boolean;
}

/** The state that the cluster directory prescribes for one machine. */
export interface Desired extends Identity {
  readonly release: Package | null;
  readonly natsHosts: readonly string[];
  /** The seed to install if the machine has none: an offline seed, or one in the cluster directory. */
  readonly seed: { readonly text: string; readonly key: string } | null;
  readonly canIssueCertificates: boolean;
  readonly nowMs: number;
}

export interface MachinePlan {
  readonly target: MachineTarget;
  readonly facts: Facts;
  /** The files to write or delete, each with the effects of this particular change. */
  readonly files: readonly ManagedFile[];
  /** The package to switch to, or null. */
  readonly release: Package | null;
  /** Why the machine gets a new TLS key and certificate, or null. */
  readonly certificateReason: string | null;
  readonly seed: 'generate' | { readonly text: string } | null;
  /** True if the orderer's key was on a machine that is gone. Only NATS is set up in that case. */
  readonly isLost: boolean;
  /** False if the machine's keys do not match the cluster directory. */
  readonly isOwned: boolean;
  readonly starts: readonly Service[];
  /** The effects on running services, in the order in which to apply them. */
  readonly effects: readonly Effect[];
  /** The reasons to change no machine at all. */
  readonly problems: readonly string[];
  readonly warnings: readonly string[];
}

function findChangedFiles(facts: Facts, files: readonly ManagedFile[]): ManagedFile[] {
  return files.flatMap((file) => {
    const present = facts.files.get(file.path);
    const { isSettings, mode, group } = file;
    const content = isSettings && file.content !== null ? stamp(`${file.content}`) : file.content;
    if (present === undefined) return content === null ? [] : { ...file, content };
    const isSame = content !== null && present.digest === digestOf(content);
    if (isSame && present.mode === mode && present.group === group) return [];
    const effects = isSettings ? effectsOfChange(file, present.text) : file.effects;
    return { ...file, content, effects: isSame ? [] : effects };
  });
}

function planSeed(target: MachineTarget, facts: Facts, { seed, signingKey }: Desired) {
  const [label, path] = [labelOf(target), seedPathOf(target.name)];
  const result = { seed: null, isLost: false, problems: [] as string[] };
  if (!target.hasOrderer) return result;
  if (facts.hasSeed) {
    if (seed === null || facts.signingKey === null || seed.key === facts.signingKey) return result;
    const problem = `${label} signs with ${facts.signingKey}, but the seed for it on this machine has the key ${seed.key}. A machine's key is never replaced. Move the outdated seed out of the cluster directory.`;
    return { ...result, problems: [problem] };
  }
  if (seed !== null) return { ...result, seed };
  if (facts.hasData) {
    const problem = `${label} has data, but ${path} is missing. Restore that seed. If it is lost, rename the data directory to ${target.name}.old, and run "cairn orderer replace ${target.name}".`;
    return { ...result, problems: [problem] };
  }
  return signingKey === null
    ? { ...result, seed: 'generate' as const }
    : { ...result, isLost: true };
}

function planCertificate(
  target: MachineTarget,
  facts: Facts,
  desired: Desired,
  isRequested: boolean,
) {
  const result = { reason: null, problems: [] as string[], warnings: [] as string[] };
  if (!target.runsNats) return result;
  const fault = findCertificateFault(facts.tls, target.host, desired.authorities, desired.nowMs);
  const reason = fault?.reason ?? (isRequested ? 'you requested one' : null);
  if (reason === null || desired.canIssueCertificates) return { ...result, reason };
  const message = `${labelOf(target)} needs a NATS certificate, because ${reason}. Put tls/ca.key back into the cluster directory, or install nats.pem and nats.key in /etc/cairn/tls yourself.`;
  return { ...result, [fault?.isUsable && !isRequested ? 'warnings' : 'problems']: [message] };
}

export function planMachine(
  target: MachineTarget,
  facts: Facts,
  desired: Desired,
  options: PlanOptions,
): MachinePlan {
  const { seed, isLost, problems: seedProblems } = planSeed(target, facts, desired);
  const certificate = planCertificate(target, facts, desired, options.renewCertificates === true);
  const files = findChangedFiles(facts, desired.files);
  const release = facts.isPackageSelected ? null : desired.release;
  const services: Service[] = [];
  if (target.runsNats) services.push('nats');
  if (target.hasOrderer && !isLost) services.push('orderer');
  const owed = new Set([...facts.pending, ...files.flatMap(({ effects }) => effects)]);
  if (certificate.reason !== null || options.restart) owed.add('nats');
  if (release !== null || options.restart) owed.add('orderer');
  const isRunning = (service: Service) =>
    services.includes(service) && facts.units[service].isRunning;
  const effects = (['reload', 'nats', 'orderer'] as const).filter(
    (effect) => owed.has(effect) && isRunning(effect === 'reload' ? 'nats' : effect),
  );
  const missing = findMissingPrerequisites(target, facts, desired.natsHosts);
  if (desired.release === null && facts.version === null)
    missing.push(
      `${labelOf(target)} has no Cairn. Run "cairn deploy --package cairn-cli-VERSION.tgz".`,
    );
  const ownership = findOwnershipProblems(target, facts, desired);
  // The files of another cluster all differ, so listing them would only hide the cause.
  const [problems = []] = [
    missing,
    ownership,
    [
      ...seedProblems,
      ...certificate.problems,
      ...findStartProblems(target, facts.preflight, desired.files, isLost),
      ...(options.overwrite
        ? []
        : findLocalEdits(
            target,
            facts,
            desired.files,
            adviseFlag('--overwrite', options.overwrite),
          )),
    ],
  ].filter(({ length }) => length > 0);
  const unresolved = facts.unresolvedHosts.map(
    (host) => `${labelOf(target)} cannot resolve ${host}.`,
  );
  return {
    ...{ target, facts, files, release, seed, isLost, effects, problems },
    isOwned: ownership.length === 0,
    certificateReason: certificate.reason,
    starts: services.filter((it) => !facts.units[it].isRunning || !facts.units[it].isEnabled),
    warnings: [
      ...certificate.warnings,
      ...findStartWarnings(target, facts.preflight),
      ...unresolved,
    ],
  };
}

/** Lists a plan's changes in the order in which they happen. */
export function describePlan(plan: MachinePlan): string[] {
  const { target, facts, files, release, certificateReason, seed, starts, effects } = plan;
  const from = facts.version === null ? '' : ` in place of ${facts.version}`;
  return [
    ...(release === null ? [] : [`install Cairn ${release.version}${from}`]),
    ...files.map(({ path, content }) => `${content === null ? 'delete' : 'write'} ${path}`),
    ...(seed === null ? [] : [seed === 'generate' ? 'generate a signing key' : 'install its seed']),
    ...(certificateReason === null
      ? []
      : [`issue a NATS certificate, because ${certificateReason}`]),
    ...starts.map(
      (it) => `${facts.units[it].isRunning ? 'enable' : 'start'} ${unitOf(target, it)}`,
    ),
    ...effects.map((it) =>
      it === 'reload' ? 'reload nats-server' : `restart ${unitOf(target, it)}`,
    ),
  ];
}
