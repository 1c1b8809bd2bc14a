/** Errors as modules need them that also run in a browser: nothing here loads NATS or Node.js. */
export type { HeaderRecord } from '../bus.ts';
export type { ErrorCode } from './error-table.ts';
export { CairnError, cairnError, channelMismatch } from './refusals.ts';
export { isRefusal } from './reply-checks.ts';
export { headerNames } from './subjects.ts';
