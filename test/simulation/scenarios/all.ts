/** All scenarios. `docs/internals/testing.md` explains why some Raft bugs need no scenario. */
import { archiveScenarios } from './archive-scenarios.ts';
import { catchUpScenarios } from './catch-up-scenarios.ts';
import { certificateScenarios } from './certificate-scenarios.ts';
import { durabilityScenarios } from './durability-scenarios.ts';
import { electionScenarios } from './election-scenarios.ts';
import { heightScenarios } from './height-scenarios.ts';
import { indexScenarios } from './index-scenarios.ts';
import { keyScenarios } from './key-scenarios.ts';
import { membershipScenarios } from './membership-scenarios.ts';
import { operatorScenarios } from './operator-scenarios.ts';
import { recoveryScenarios } from './recovery-scenarios.ts';
import { rejectionScenarios } from './rejection-scenarios.ts';
import { releaseScenarios } from './release-scenarios.ts';
import { removalScenarios } from './removal-scenarios.ts';
import { replicationScenarios } from './replication-scenarios.ts';
import type { Scenario } from './scenario.ts';
import { waitingScenarios } from './waiting-scenarios.ts';
import { writerScenarios } from './writer-scenarios.ts';

export const scenarios: readonly Scenario[] = [
  ...durabilityScenarios,
  ...indexScenarios,
  ...electionScenarios,
  ...replicationScenarios,
  ...membershipScenarios,
  ...removalScenarios,
  ...rejectionScenarios,
  ...keyScenarios,
  ...heightScenarios,
  ...waitingScenarios,
  ...catchUpScenarios,
  ...writerScenarios,
  ...operatorScenarios,
  ...certificateScenarios,
  ...releaseScenarios,
  ...archiveScenarios,
  ...recoveryScenarios,
];

export function scenarioNamed(key: string): Scenario {
  const found = scenarios.find((each) => each.key === key);
  if (found === undefined) throw new RangeError(`there is no scenario "${key}"`);
  return found;
}
