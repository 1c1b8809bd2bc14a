/**
 * The `@cairn/orderer/settings` entry point. It exports the configuration, the metric descriptions
 * and the archive reader, so that commands can use them without loading the whole orderer.
 */
export { describeIssues, everyNameSchema, nameSchema, parseAsMeant } from '@cairn/gateway/settings';
export { StartError } from '../errors.ts';
export { metricNames, metricTable, metricType } from '../metrics/table.ts';
export { commit, version } from '../version.ts';
export * from './config.ts';
export * from './config-schema.ts';
export { HttpArchive } from './http-archive.ts';
export type { ReadinessCode } from './readiness.ts';
export { linesOfValues, parseYaml, yamlDocumentIn } from './yaml.ts';
