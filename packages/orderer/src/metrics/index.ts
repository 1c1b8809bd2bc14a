/** The orderer's Prometheus metrics. They have their own entry point because they load prom-client. */
export { Metrics } from './metrics.ts';
export { SharedPage } from './shared-page.ts';
export { endingsOf, surroundingsOf } from './surroundings.ts';
export { metricNames, metricTable, metricType } from './table.ts';
