/**
 * The Fabric adapter lets the peers of a Hyperledger Fabric network use Cairn as their ordering
 * service.
 */

export { Adapter, type Cairn, createSigner } from './adapter/adapter.ts';
export { adapterMetricNames } from './adapter/metrics.ts';
export { type RunningAdapter, type ServeOptions, serveAdapter } from './adapter/serve.ts';
export type { BlockSigner } from './blocks.ts';
export { newestRule, START_RECORD_ID } from './derivation.ts';
export { Rejected } from './errors.ts';
