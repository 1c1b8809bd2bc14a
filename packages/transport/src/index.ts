/** Communication between processes: subjects, errors and the bus. */

export * from './buffer-list.ts';
export * from './bus/arrival-gate.ts';
export * from './bus/headers.ts';
export * from './bus/publish-acknowledgements.ts';
export * from './bus/request-mux.ts';
export * from './bus/services.ts';
export * from './bus.ts';
export * from './compat/conditions.ts';
export * from './fairness.ts';
export * from './health/health-json.ts';
export * from './health/index.ts';
export * from './nats/connect.ts';
export * from './nats/credentials.ts';
export * from './nats/expiry.ts';
export * from './nats/nats-bus.ts';
export { addressesOf, parseServer } from './nats/server-address.ts';
export * from './nats/tls-settings.ts';
export * from './protocol/backup-contents.ts';
export * from './protocol/batch-frame.ts';
export * from './protocol/error-table.ts';
export * from './protocol/fence.ts';
export * from './protocol/fetch-request.ts';
export * from './protocol/info-headers.ts';
export * from './protocol/key-reads.ts';
export * from './protocol/live-state.ts';
export * from './protocol/median-clock.ts';
export * from './protocol/operator-requests.ts';
export * from './protocol/permissions.ts';
export * from './protocol/rejections.ts';
export * from './protocol/replies.ts';
export * from './protocol/reply-checks.ts';
export * from './protocol/request-headers.ts';
export {
  type AnyShape,
  isCount,
  type Shape,
  type ShapeType,
  withDefaults,
} from './protocol/shape.ts';
export * from './protocol/subjects.ts';
export * from './protocol/traceparent.ts';
