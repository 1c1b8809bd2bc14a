/** The mutants that the simulator must detect. */

import { applicationMutants } from './application-mutants.ts';
import { archiveMutants } from './archive-mutants.ts';
import { atomicMutants } from './atomic-mutants.ts';
import { certificateMutants } from './certificate-mutants.ts';
import { diskMutants } from './disk-mutants.ts';
import { electionMutants } from './election-mutants.ts';
import { fenceMutants } from './fence-mutants.ts';
import { healthMutants } from './health-mutants.ts';
import { idMutants } from './id-mutants.ts';
import { invariantMutants } from './invariant-mutants.ts';
import { logMutants } from './log-mutants.ts';
import { membershipMutants } from './membership-mutants.ts';
import type { Mutant } from './mutant.ts';
import { operatorMutants } from './operator-mutants.ts';
import { ordererMutants } from './orderer-mutants.ts';
import { peerMutants } from './peer-mutants.ts';
import { releaseMutants, soundReleases } from './release-mutants.ts';
import { writerMutants } from './writer-mutants.ts';

export const mutants: readonly Mutant[] = [
  ...electionMutants,
  ...logMutants,
  ...membershipMutants,
  ...ordererMutants,
  ...peerMutants,
  ...idMutants,
  ...atomicMutants,
  ...diskMutants,
  ...writerMutants,
  ...operatorMutants,
  ...certificateMutants,
  ...archiveMutants,
  ...releaseMutants,
  ...applicationMutants,
  ...healthMutants,
  ...fenceMutants,
];

export function mutantNamed(name: string): Mutant {
  const found = [...mutants, ...soundReleases, ...invariantMutants].find(
    (each) => each.name === name,
  );
  if (found === undefined) throw new RangeError(`there is no mutant "${name}"`);
  return found;
}
