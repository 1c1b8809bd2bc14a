/** Cosigns the checkpoints of a channel after checking that its log is append-only. */
export { Collector } from './collector.ts';
export { boundedGet, fetchFromAny, leaderFromAny } from './http-log.ts';
export { createKeyFile, readKeyFile, readLogKey, registrationOf } from './log-key.ts';
export { checkpointPath, type HttpResponse, serveWitness } from './server.ts';
export { openWitnessKey } from './witness-key.ts';
export { WitnessedChannel } from './witnessed-channel.ts';
export { proveWithWitness } from './witnessed-proof.ts';
