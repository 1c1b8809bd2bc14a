/**
 * The oracle checks each invariant at the event that could violate it. Each file in this directory
 * covers one group of invariants, and docs/internals/invariants.md lists them all.
 *
 * Some invariants are checked in `../runs` instead: I-20 in `liveness.ts`, I-22 in `simulate.ts`,
 * I-26 and I-27 in `certificates.ts`, and I-28 in `pruning.ts`.
 */
import type { Cluster } from '../world/cluster.ts';
import { bounds } from './bounds.ts';
import { probeOf } from './cluster-probe.ts';
import { commits } from './commit.ts';
import { configuration } from './configuration.ts';
import { durability } from './durability.ts';
import { elections } from './elections.ts';
import { failStop } from './fail-stop.ts';
import { logs } from './logs.ts';
import { type Checker, type ClusterProbe, Model } from './model.ts';
import type { FailureReporter, Observer } from './observer.ts';
import { reads } from './reads.ts';
import { replies } from './replies.ts';
import { snapshots } from './snapshots.ts';
import { time } from './time.ts';
import { wire } from './wire.ts';

const families: readonly ((model: Model, reporter: FailureReporter) => Checker)[] = [
  elections,
  durability,
  logs,
  commits,
  configuration,
  snapshots,
  bounds,
  failStop,
  wire,
  replies,
  reads,
  time,
];

export type MakeOracles = (
  cluster: Cluster,
  reporter: FailureReporter,
) => readonly Partial<Observer>[];

/** Creates all the checkers of a run, in the order in which they receive events. */
export const allOracles: MakeOracles = (cluster, reporter) =>
  oraclesOver(probeOf(cluster), reporter);

/** The model comes first, so checkers see an event's derived effects before the event itself. */
export function oraclesOver(
  cluster: ClusterProbe,
  reporter: FailureReporter,
): readonly Partial<Observer>[] {
  const model = new Model(cluster, reporter);
  const checkers = families.map((family) => family(model, reporter));
  model.setCheckers(checkers);
  return [model, ...checkers];
}
