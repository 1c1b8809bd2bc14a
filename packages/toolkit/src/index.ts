/**
 * The general-purpose helpers that only packages outside the core need: command errors, the readers
 * of files and streams, polling and number formats.
 */
export * from './errors.ts';
export * from './files.ts';
export * from './genesis-file.ts';
export * from './interrupt.ts';
export * from './lines.ts';
export * from './numbers.ts';
export * from './settings/errors.ts';
export * from './settings/json-file.ts';
export * from './settings/key-file.ts';
export * from './settings/names.ts';
export * from './settings/validate.ts';
export {
  linesOfValues,
  parseYaml,
  parseYamlFile,
  type SettingOverrides,
  yamlDocumentIn,
} from './settings/yaml-file.ts';
export * from './streams.ts';
export * from './until.ts';
export * from './wait-state.ts';
