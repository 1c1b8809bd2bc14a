/**
 * Makes the machines match the cluster directory, in phases:
 *
 *   plan      Inspects every machine, and changes nothing if any machine has a problem.
 *   prepare   Installs the package, claims the machines, and writes the files that disturb no service.
 *   start     Starts the services that are not running.
 *   restart   Updates one machine at a time, if every channel keeps its quorum without it.
 *   confirm   Checks the routes, and that the orderers enforce their list of REST users.
 *
 * Each run derives its work from the machines, so a repeated run continues an interrupted one. A
 * machine records a restart that it owes before it receives the files that need the restart.
 */
import { existsSync } from 'node:fs';
import { exitCodes } from '@cairn/platform';
import { writeFile } from '@cairn/platform/files';
import {
  CommandError,
  describeFailure,
  readFileOrFail,
  readSeedFile,
  readTextOrFail,
  rejected,
  writeIfDifferent,
} from '@cairn/toolkit';
import { requireClusterFile } from '../directory/cluster-file.ts';
import { publicKeyOfSeed, signingKeyOf } from '../directory/keys.ts';
import { withFileLock } from '../directory/lock.ts';
import { isUndeployed, type Machine, requireMachines } from '../directory/machines-file.ts';
import { organizationOf } from '../directory/own-organization.ts';
import type { ClusterDirectory } from '../directory/paths.ts';
import { adviseFlag } from './advice.ts';
import { issueCertificate } from './certificates.ts';
import { claimMachines, fenceAt, type RecordedMachine, requireCurrentCopy } from './claim.ts';
import { follows, readHistory } from './history.ts';
import { inspectMachine } from './inspect.ts';
import { dataPathOf, filesOf, type MachineTarget, type Service, unitOf } from './layout.ts';
import { canRunTogether, installPackage, type Package, readPackage } from './package.ts';
import { describePlan, type MachinePlan, type PlanOptions, planMachine } from './plan.ts';
import { writeAlertRules, writeTargets } from './prometheus.ts';
import { type DeployContext, requireQuorumWithout } from './quorum.ts';
import { requireRestUsers } from './rest-users.ts';
import { requireRoutes, requireWorkingRoutes, waitForRoutes } from './routes.ts';
import { checkServiceFiles, findAuthorityKeyProblems, operatorFilesOf } from './service-files.ts';
import { restartService, startService, waitForService } from './services.ts';
import { parseReportedKey } from './signing-seed.ts';
import { labelOf, runScript } from './ssh.ts';
import { writeScript } from './write-script.ts';

export interface RolloutOptions extends PlanOptions {
  /** The package to install. The default is the one that the cluster directory keeps. */
  readonly package?: string | undefined;
  readonly allowDowntime?: boolean;
  /** A machine to plan for in place of the recorded one with its name. */
  readonly candidate?: Machine | undefined;
  /** The name of a machine that is being retired, which the rollout leaves alone. */
  readonly without?: string;
  /** Offline seeds, by the name of their orderer. */
  readonly seeds?: ReadonlyMap<string, string>;
}

/** Returns the machines that still have work. A retired orderer's machine may still run NATS. */
export function targetsOf(clusterDir: ClusterDirectory): MachineTarget[] {
  const orderers = requireClusterFile(clusterDir).orderers.map(({ name }) => name);
  return requireMachines(clusterDir)
    .map((machine) => ({ ...machine, hasOrderer: orderers.includes(machine.name) }))
    .filter(({ hasOrderer, runsNats }) => hasOrderer || runsNats);
}

const isRestart = (effect: string): effect is Service => effect !== 'reload';

const recordOf = ({ target, facts }: MachinePlan): RecordedMachine => ({
  machine: target,
  record: facts.record,
});

export class Rollout {
  readonly plans: readonly MachinePlan[];
  readonly release: Package | null;
  /** The machines that have dropped out, by name. The others continue without them. */
  readonly failures: Map<string, unknown>;
  readonly #options: RolloutOptions;
  readonly #context: DeployContext;
  /** The machines that have received all their files. */
  readonly #written = new Set<string>();
  readonly #restarts = new Map<string, Service[]>();
  #hasStartFailed = false;
  /** Null until the machines are claimed. */
  #fence: string | null = null;

  private constructor(
    planned: Pick<Rollout, 'plans' | 'release' | 'failures'>,
    options: RolloutOptions,
    context: DeployContext,
  ) {
    ({ plans: this.plans, release: this.release, failures: this.failures } = planned);
    this.#options = options;
    this.#context = context;
    for (const { target, effects } of this.plans)
      this.#restarts.set(target.name, effects.filter(isRestart));
  }

  /** Machines are inspected in turn, so that `ssh` can ask about a new host key. */
  static async plan(options: RolloutOptions, context: DeployContext): Promise<Rollout> {
    const { clusterDir, observer } = context;
    const { candidate } = options;
    const path = options.package ?? (existsSync(clusterDir.package) ? clusterDir.package : null);
    const release = path === null ? null : await readPackage(path);
    // The lock also completes an interrupted write of a user list.
    const recorded = await withFileLock(clusterDir, () => targetsOf(clusterDir));
    const targets = recorded
      .filter(({ name }) => name !== options.without)
      .map((it) => (it.name === candidate?.name ? { ...it, ...candidate } : it));
    // A new orderer has no files yet, so only its machine can be checked.
    if (candidate !== undefined && !recorded.some(({ name }) => name === candidate.name))
      targets.push({ ...candidate, hasOrderer: false });
    const natsHosts = targets.filter(({ runsNats }) => runsNats).map(({ host }) => host);
    const [plans, failures] = [[] as MachinePlan[], new Map<string, unknown>()];
    const rejections: string[] = [];
    const remaining = recorded.filter(({ name }) => name !== options.without);
    for (const each of checkServiceFiles(clusterDir, remaining, release)) observer.onWarning(each);
    for (const target of targets) {
      observer.onProgress(`${target.name}: checking ${target.host}`);
      try {
        plans.push(await planTarget(target, { release, natsHosts }, options, context));
      } catch (error) {
        const { code, message } = describeFailure(error);
        if (code === 'UNREACHABLE') failures.set(target.name, error);
        else if (code === 'DEPLOY_FAILED') rejections.push(message);
        else throw error;
      }
    }
    // The other problems of an outdated copy would only hide the cause.
    const owned = plans.filter(({ isOwned }) => isOwned).map(recordOf);
    for (const warning of requireCurrentCopy(clusterDir, owned, options.overwrite))
      observer.onWarning(warning);
    const problems = [
      ...rejections,
      ...findAliases(plans),
      ...plans.flatMap((it) => it.problems),
      ...findSkippedReleases(plans, release),
      ...(plans.some((it) => it.certificateReason !== null)
        ? findAuthorityKeyProblems(clusterDir)
        : []),
    ];
    if (problems.length > 0) {
      const unreachable = [...failures.values()].map((error) => describeFailure(error).message);
      throw rejected('No machine was changed.', [...problems, ...unreachable]);
    }
    return new Rollout({ plans, release, failures }, options, context);
  }

  /** Returns the plan of a machine that a task depends on. Throws if that machine has dropped out. */
  require(name: string): MachinePlan {
    if (this.failures.has(name)) throw this.failures.get(name);
    return this.plans.find(({ target }) => target.name === name)!;
  }

  /** Makes every other copy of the cluster directory outdated. Throws if another copy was faster. */
  async claim(): Promise<void> {
    this.#fence ??= await claimMachines(
      this.#active.map(recordOf),
      this.#context,
      ({ name }, error) => this.failures.set(name, error),
    );
  }

  async prepare(): Promise<void> {
    const { clusterDir, observer } = this.#context;
    const { release } = this;
    for (const warning of this.plans.flatMap(({ warnings }) => warnings))
      observer.onWarning(warning);
    // A later command installs the same package on a new machine.
    if (release !== null && release.path !== clusterDir.package) {
      writeAlertRules(clusterDir, release, observer);
      writeFile(clusterDir.package, readFileOrFail(release.path));
    }
    writeTargets(clusterDir, targetsOf(clusterDir));
    await this.#onEach(async (plan) => {
      const { target, facts } = plan;
      if (plan.release !== null && !facts.isPackageInstalled) {
        observer.onProgress(`${target.name}: installing Cairn ${plan.release.version}`);
        await installPackage(target, plan.release, observer);
      }
    });
    // An installation selects nothing, so its failure leaves the other copies valid.
    if (this.#needsClaim()) await this.claim();
    await this.#onEach(async (plan) => {
      const { facts } = plan;
      // New settings wait for their restart. Otherwise a crash could apply a mistake everywhere.
      const mustWait =
        plan.effects.some(isRestart) && !plan.starts.some((it) => !facts.units[it].isRunning);
      await this.#write(plan, !mustWait);
    });
  }

  async start(): Promise<void> {
    const { observer } = this.#context;
    for (const service of ['nats', 'orderer'] as const) {
      await this.#onEach(async ({ target, facts, starts }) => {
        if (!starts.includes(service)) return;
        const isStopped = !facts.units[service].isRunning;
        if (isStopped) observer.onProgress(`${target.name}: starting ${unitOf(target, service)}`);
        try {
          // systemd may have started it since the inspection, so it may now hold a needed vote.
          if ((await startService(target, service, this.#context)) && isStopped)
            this.#restarts.get(target.name)!.push(service);
          await waitForService(target, service, 'started', this.#context);
        } catch (error) {
          this.#hasStartFailed = true;
          throw error;
        }
      });
    }
  }

  /** Stops at the first failure, so that a bad package or setting affects only one machine. */
  async restart(): Promise<void> {
    if (this.#hasStartFailed) return;
    const isResumed = ({ facts }: MachinePlan) => Number(facts.pending.some(isRestart));
    for (const plan of this.plans.toSorted((one, other) => isResumed(other) - isResumed(one))) {
      const { target } = plan;
      if (this.failures.has(target.name)) continue;
      try {
        for (const service of this.#restarts.get(target.name)!)
          await this.#restartOne(plan, service);
      } catch (error) {
        this.#context.observer.signal.throwIfAborted();
        this.failures.set(target.name, error);
        return;
      }
    }
  }

  /** A first start, or a restart that accepts downtime, has not waited for its routes. */
  async confirm(): Promise<void> {
    if (this.failures.size > 0) return;
    const { servers } = this;
    const [unrouted] = await Promise.all([
      waitForRoutes(servers, servers, this.#context),
      this.#onEach(async ({ target, isLost }) => {
        if (target.hasOrderer && !isLost) await requireRestUsers(target, this.#context);
      }),
    ]);
    for (const [name, error] of unrouted) this.failures.set(name, error);
  }

  /** The machines that run NATS, and have not dropped out. */
  get servers(): MachineTarget[] {
    return this.plans
      .map(({ target }) => target)
      .filter(({ name, runsNats }) => runsNats && !this.failures.has(name));
  }

  /** Returns one error that names every machine that does not match the cluster directory, or null. */
  get failure(): CommandError | null {
    const lost = this.plans
      .filter(({ isLost, target }) => isLost && !this.failures.has(target.name))
      .map(({ target }) => target);
    const failures = [...this.failures.values()].map(describeFailure);
    const names = [...this.failures.keys(), ...lost.map(({ name }) => name)].sort();
    if (names.length === 0) return null;
    const lines = [
      ...failures.map(({ message }) => message),
      ...lost.map((target) => `${labelOf(target)} has lost its key and its data.`),
    ];
    // The name of a retired orderer is otherwise no longer accepted, so this is hard to guess.
    for (const { name, host } of targetsOf(this.#context.clusterDir).filter(this.#isNatsOnlyLoss)) {
      lines.push(
        `${host} runs only NATS. If it is lost, run "cairn orderer replace ${name} --machine HOST".`,
      );
    }
    for (const { name, host } of targetsOf(this.#context.clusterDir).filter(this.#isNeverReached)) {
      lines.push(
        `If ${host} is the wrong host, run "cairn orderer replace ${name} --machine HOST".`,
      );
    }
    if (lost.length > 0) {
      const replace = `cairn orderer replace ${lost.map(({ name }) => name).join(',')}`;
      lines.push(
        `Run "${replace}". If a channel has permanently lost its majority, first run "cairn recover --all". If no orderer has data, see docs/operations/recover.md.`,
      );
    }
    const message = `The deployment is incomplete, because of ${names.join(', ')}.`;
    return new CommandError('INCOMPLETE', exitCodes.unavailable, message, lines);
  }

  readonly #isNatsOnlyLoss = ({ name, hasOrderer }: MachineTarget): boolean =>
    !hasOrderer && this.#isUnreachable(name);

  readonly #isNeverReached = ({ name, hasOrderer }: MachineTarget): boolean =>
    hasOrderer && this.#isUnreachable(name) && isUndeployed(this.#context.clusterDir, name);

  #isUnreachable(name: string): boolean {
    return this.failures.has(name) && !this.plans.some(({ target }) => target.name === name);
  }

  async #restartOne(plan: MachinePlan, service: Service): Promise<void> {
    const { target } = plan;
    const { clusterDir, observer } = this.#context;
    const { allowDowntime } = this.#options;
    const { servers } = this;
    const hasOtherServer = servers.some((other) => other !== target);
    if (!allowDowntime) {
      const alternative = `, and repeat this command. To accept an outage, ${adviseFlag('--allow-downtime', allowDowntime)}`;
      // An orderer can be cut off while its NATS server restarts, so both need a quorum without it.
      await requireQuorumWithout(target.name, alternative, this.#context);
      // The orderers of other organizations have servers of their own.
      if (service === 'nats' && !hasOtherServer && organizationOf(clusterDir) === null)
        throw rejected(
          `${labelOf(target)} has the only running NATS server. Start another${alternative}.`,
        );
      const override = adviseFlag('--allow-downtime', allowDowntime);
      if (service === 'nats')
        await requireWorkingRoutes(plan, this.#unsettledHosts, override, this.#context);
    }
    if (!this.#written.has(target.name)) await this.#write(plan, true);
    observer.onProgress(`${target.name}: restarting ${unitOf(target, service)}`);
    const confirm = async () => {
      await waitForService(target, service, allowDowntime ? 'started' : 'ready', this.#context);
      if (service === 'nats' && !allowDowntime) await requireRoutes(target, servers, this.#context);
    };
    await restartService(target, service, confirm, this.#context);
  }

  /** The hosts whose NATS server cannot be expected to accept a route yet. */
  get #unsettledHosts(): string[] {
    const settled = this.plans
      .filter(({ target }) => !this.failures.has(target.name))
      .filter((it) => it.certificateReason === null || this.#written.has(it.target.name))
      .map(({ target }) => target.host);
    const hosts = targetsOf(this.#context.clusterDir).map(({ host }) => host);
    return hosts.filter((host) => !settled.includes(host));
  }

  get #active(): MachinePlan[] {
    return this.plans.filter(({ target }) => !this.failures.has(target.name));
  }

  /** A machine that missed a deployment is claimed even without changes, so that it can refuse too. */
  #needsClaim(): boolean {
    const history = readHistory(this.#context.clusterDir);
    const records = this.#active.map(({ facts }) => facts.record);
    return (
      this.#active.some((plan) => describePlan(plan).length > 0) ||
      records.some(({ deployment }) => !follows(history, deployment)) ||
      new Set(records.map(({ deploymentDigest }) => deploymentDigest)).size > 1
    );
  }

  async #onEach(work: (plan: MachinePlan) => Promise<void>): Promise<void> {
    await Promise.all(
      this.#active.map((plan) =>
        work(plan).catch((error) => this.failures.set(plan.target.name, error)),
      ),
    );
    this.#context.observer.signal.throwIfAborted();
  }

  /** Writes everything, or only the files that need no restart. */
  async #write(plan: MachinePlan, isComplete: boolean): Promise<void> {
    const { target, facts } = plan;
    const { clusterDir, observer } = this.#context;
    const files = plan.files.filter(({ effects }) => isComplete || !effects.some(isRestart));
    const fence = this.#fence ?? fenceAt(facts.record);
    const needsCertificate = isComplete && plan.certificateReason !== null;
    const certificate = needsCertificate
      ? await issueCertificate(target, clusterDir, fence, observer.signal)
      : '';
    const script = fence + writeScript({ ...plan, files }, isComplete, certificate);
    if (files.length > 0) {
      const count = `${files.length} ${files.length === 1 ? 'file' : 'files'}`;
      observer.onProgress(`${target.name}: updating ${count}`);
    }
    const reported = await runScript(target, script, observer);
    if (isComplete) this.#written.add(target.name);
    // SSH has authenticated this key, unlike a key in a reply over NATS.
    const key = parseReportedKey(reported('signing-key')) ?? facts.signingKey;
    if (target.hasOrderer && key !== null)
      writeIfDifferent(clusterDir.signingKey(target.name), `${key}\n`);
  }
}

async function planTarget(
  target: MachineTarget,
  {
    release,
    natsHosts,
  }: { readonly release: Package | null; readonly natsHosts: readonly string[] },
  options: RolloutOptions,
  { clusterDir, observer }: DeployContext,
): Promise<MachinePlan> {
  const { name, host } = target;
  const files = filesOf(clusterDir, target, release, host);
  const operatorFiles = operatorFilesOf(clusterDir, target, files);
  const inspection = { files, operatorFiles, release, natsHosts };
  const dataPath = dataPathOf(clusterDir, name);
  const facts = await inspectMachine(target, { ...inspection, dataPath }, observer.signal);
  const local = clusterDir.signingSeed(name);
  const text = options.seeds?.get(name) ?? (existsSync(local) ? readSeedFile(local) : null);
  const desired = {
    release,
    natsHosts,
    files: filesOf(clusterDir, target, release, facts.hostname),
    signingKey: signingKeyOf(clusterDir, name),
    seed: text === null ? null : { text, key: publicKeyOfSeed(text) },
    authorities: existsSync(clusterDir.authority) ? readTextOrFail(clusterDir.authority) : '',
    canIssueCertificates: existsSync(clusterDir.authorityKey),
    nowMs: Date.now(),
  };
  return planMachine(target, facts, desired, options);
}

function findAliases(plans: readonly MachinePlan[]): string[] {
  return plans.flatMap((plan) => {
    const first = plans.find(({ facts }) => facts.instance === plan.facts.instance)!;
    return first === plan
      ? []
      : `${first.target.host} and ${plan.target.host} are the same machine.`;
  });
}

function findSkippedReleases(plans: readonly MachinePlan[], release: Package | null): string[] {
  return plans.flatMap(({ target, facts: { version, units } }) => {
    if (release === null || version === null || !units.orderer.isRunning) return [];
    if (canRunTogether(version, release.version)) return [];
    return `${labelOf(target)} runs ${version}, which cannot share a cluster with ${release.version}. Deploy each release in between first, or stop all orderers.`;
  });
}
