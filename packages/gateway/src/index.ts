/** The REST API as a Hono application. */

export { HttpUsers } from './access/http-users.ts';
export { findTokenWarnings } from './access/token-warnings.ts';
export { Gateway } from './gateway.ts';
export { atomicReplySchema, parseAtomicBatch } from './routes/atomic-route.ts';
export { historySchema, keyReceiptSchema } from './routes/key-routes.ts';
export type {
  Load,
  LocalControls,
  LocalOrdererProcess,
  ProcessAction,
} from './routes/local-routes.ts';
export * as schemas from './schemas.ts';
export { type RunningGateway, serveGateway } from './serve.ts';
