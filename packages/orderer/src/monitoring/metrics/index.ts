/** The orderer's Prometheus metrics. They have their own entry point because they load prom-client. */

export { createHostReadings, expiriesOf } from './host-readings.ts';
export { Metrics } from './metrics.ts';
export { MetricsRenderThrottle } from './render-throttle.ts';
export { metricNames, metricTable, metricType } from './table.ts';
