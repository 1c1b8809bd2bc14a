/** Follows the manual on a cluster that runs from the image, with the Kubernetes manifests. */
import { describe } from 'vitest';
import { hasProgram } from '../support/programs.ts';
import { canBuildImage } from './image/build.ts';
import { testKubernetes } from './image/kubernetes.ts';
import { STEP_TIMEOUT_MS } from './image/procedures.ts';
import { whyNoMachines } from './support/machines.ts';

describe.runIf(canBuildImage && whyNoMachines() === null && hasProgram('kubectl'))(
  'the image on Kubernetes',
  { timeout: STEP_TIMEOUT_MS },
  testKubernetes,
);
