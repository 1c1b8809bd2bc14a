/** Cosigns the checkpoints of a channel after checking that its log is append-only. */
export { boundedGet } from './http-log.ts';
export { proveWithWitness } from './witnessed-proof.ts';
