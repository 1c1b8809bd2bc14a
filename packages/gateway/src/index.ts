/** The REST API as a Hono application. */
export { atomicReplySchema, parseAtomicBatch } from './atomic-route.ts';
export { Gateway } from './gateway.ts';
export { HttpUsers } from './http-users.ts';
export { historySchema, keyReceiptSchema } from './key-routes.ts';
export type { Load, LocalControls, LocalOrdererProcess, ProcessAction } from './local-routes.ts';
export * as schemas from './schemas.ts';
export { type RunningGateway, serveGateway } from './serve.ts';
export { findTokenWarnings } from './token-warnings.ts';
