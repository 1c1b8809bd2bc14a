/** A script that stages a rare situation, and checks the outcome. */
import type { ClusterOptions } from '../world/cluster.ts';
import type { Harness } from './harness.ts';

export interface Scenario {
  /** A short, unique label. Mutants and `kills.json` refer to the scenario by this key. */
  readonly key: string;
  /** The expected behavior, as a sentence. */
  readonly name: string;
  readonly options?: Partial<ClusterOptions>;
  readonly play: (harness: Harness) => void;
}
