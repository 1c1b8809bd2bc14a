/**
 * The oracle: every invariant of the catalogue, checked at the event that could break it, one family a file.
 *
 *   I-1 I-2 I-3          elections.ts       I-4 I-13 I-15        durability.ts     I-5 I-6 I-7 I-8      logs.ts
 *   I-9 I-10 I-11 I-12   commit.ts          I-14                 configuration.ts  I-16 I-24            honesty.ts
 *   I-17                 reads.ts           I-18                 snapshots.ts      I-19                 bounds.ts
 *   I-21                 fail-stop.ts       I-23                 wire.ts           I-25                 time.ts
 *
 * I-20 is the liveness phase of a run, I-22 the comparison of two runs of one seed. I-26 and I-27 are in
 * `runs/certificates.ts`, I-28 is in `runs/cuts.ts`.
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
import type { Observer, Verdict } from './observer.ts';
import { reads } from './reads.ts';
import { replies } from './replies.ts';
import { snapshots } from './snapshots.ts';
import { time } from './time.ts';
import { wire } from './wire.ts';

const families: readonly ((model: Model, verdict: Verdict) => Checker)[] = [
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

export type MakeOracles = (cluster: Cluster, verdict: Verdict) => readonly Partial<Observer>[];

/** Every judge of a run, in the order in which they are told. */
export const allOracles: MakeOracles = (cluster, verdict) => oraclesOver(probeOf(cluster), verdict);

/** The model is told first: the judges see what follows from an event before they are told the event itself. */
export function oraclesOver(watched: ClusterProbe, verdict: Verdict): readonly Partial<Observer>[] {
  const model = new Model(watched, verdict);
  const judges = families.map((family) => family(model, verdict));
  model.tell(judges);
  return [model, ...judges];
}
