/** A script that sets up the conditions for a known bug, and checks the outcome. */
import type { ClusterOptions } from '../world/cluster.ts';
import type { Harness } from './harness.ts';

export interface Scenario {
  /** The bug's number, with a suffix if the bug has several scenarios. */
  readonly key: string;
  /** The expected behavior, as a sentence. */
  readonly name: string;
  readonly bugs: readonly string[];
  readonly options?: Partial<ClusterOptions>;
  readonly play: (harness: Harness) => void;
}
