/** The exports for code that also runs in a browser. Loads neither NATS nor Node.js APIs. */
export type { HeaderRecord } from '../bus.ts';
export { isListOptionName, isVersionName } from '../compat/conditions.ts';
export type { ErrorCode } from './error-table.ts';
export { CairnError, cairnError, channelMismatch } from './rejections.ts';
export { isRejection } from './reply-checks.ts';
export { headerNames } from './subjects.ts';
