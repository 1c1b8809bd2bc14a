/** Checks that the cluster makes progress and stabilizes after all faults are healed (I-20). */
import type { Clients } from '../clients/clients.ts';
import type { Profile } from '../faults/profile.ts';
import type { FailureReporter } from '../oracle/observer.ts';
import type { Cluster } from '../world/cluster.ts';
import type { Channel, SimulatedNode } from '../world/node.ts';
import { EPOCH_MS } from '../world/node-clock.ts';

const ELECTIONS = 10;
const TERMS_MAX = 5;
const SETTLE_MS = 30_000;
/** A new commit index becomes durable and visible within a tick or two. */
const VISIBLE_MS = 500;

export function checkLiveness(
  cluster: Cluster,
  core: readonly SimulatedNode[],
  clients: readonly Clients[],
  { raft, drift }: Profile,
  reporter: FailureReporter,
): void {
  const { world } = cluster;
  const termsBefore = termsOf(cluster, core);
  const probes = clients.map((each) => each.probe());
  const electionMs = (raft.electionTicks * raft.tickMs) / (1 - drift);
  const isCommitted = () => probes.every(({ outcome }) => outcome === 'committed');
  if (!world.runUntil(isCommitted, ELECTIONS * electionMs) && !world.stopped) {
    const text = `no fresh submission was committed within ${ELECTIONS} election time-outs`;
    reporter.fail('liveness', `${text}; ${describe(cluster, core)}`);
    return;
  }
  const isQuiet = () => clients.every(({ hasOpen }) => !hasOpen) && isAgreed(cluster, core);
  if (!world.runUntil(isQuiet, SETTLE_MS) && !world.stopped) {
    const open = clients.flatMap((each) => each.open).length;
    const text = `${SETTLE_MS} ms later ${open} submissions are open; ${describe(cluster, core)}`;
    reporter.fail('liveness', text);
    return;
  }
  world.runFor(VISIBLE_MS);
  if (world.stopped) return;
  checkTerms(cluster, core, termsBefore, reporter);
  checkQueues(cluster, core, reporter);
}

function termsOf(cluster: Cluster, core: readonly SimulatedNode[]): number[] {
  return cluster.channels.map((channel) =>
    Math.max(0, ...core.map((node) => node.channel(channel)?.term ?? 0)),
  );
}

/** Returns whether all members that kept their data have the same committed log and leader. */
function isAgreed(cluster: Cluster, core: readonly SimulatedNode[]): boolean {
  return cluster.channels.every((channel) => {
    const leading = cluster.leader(channel);
    if (leading === null) return false;
    const views = membersOf(leading.channel, core).map((node) => node.view(channel));
    const first = leading.node.view(channel)!;
    // A write that started on a slow disk may finish long after the faults are healed.
    return views.every(
      (view) =>
        view?.applied === first.commit &&
        view.commit === first.commit &&
        view.leader === first.leader,
    );
  });
}

/**
 * Returns the nodes in `core` that the configuration still lists. The nodes are not queried,
 * because a removed node might never learn of its removal.
 */
function membersOf({ config }: Channel, core: readonly SimulatedNode[]): SimulatedNode[] {
  return core.filter(({ name }) => config.members.some((member) => member.name === name));
}

function checkTerms(
  cluster: Cluster,
  core: readonly SimulatedNode[],
  before: readonly number[],
  reporter: FailureReporter,
): void {
  const explained = EPOCH_MS + cluster.world.nowMs;
  for (const [at, term] of termsOf(cluster, core).entries()) {
    if (term > explained) {
      reporter.fail('liveness', `the term is ${term}, which no number of elections explains`);
    }
    if (term - before[at]! <= TERMS_MAX) continue;
    reporter.fail('liveness', `the term grew from ${before[at]} to ${term} in a healthy cluster`);
  }
}

function checkQueues(
  cluster: Cluster,
  core: readonly SimulatedNode[],
  reporter: FailureReporter,
): void {
  for (const name of cluster.channels) {
    const leading = cluster.leader(name);
    for (const node of leading === null ? core : membersOf(leading.channel, core)) {
      const channel = node.channel(name);
      if (channel === undefined) continue;
      const open = channel.submissions.openRequests;
      const behind = node.orderer!.blocksBehind(channel);
      if (open > 0) {
        reporter.fail('liveness', `${node.name} still has ${open} open requests in ${name}`);
      }
      if (behind > 0) {
        reporter.fail('liveness', `${node.name} says that ${behind} blocks of ${name} are missing`);
      }
    }
  }
}

function describe(cluster: Cluster, core: readonly SimulatedNode[]): string {
  return cluster.channels
    .map((channel) => {
      const parts = core.map((node) => {
        const view = node.view(channel);
        if (view === undefined) return `${node.name} is down`;
        return `${node.name} ${view.role} t${view.term} ${view.applied}/${view.commit}/${view.last}`;
      });
      return `${channel}: ${parts.join(', ')}`;
    })
    .join('; ');
}
