/**
 * Code shared by the server's process and the tools: errors with exit codes, the readers of
 * settings and key files, polling and number formats.
 */
export * from './errors.ts';
export * from './files.ts';
export * from './interrupt.ts';
export * from './lines.ts';
export * from './numbers.ts';
export * from './settings/errors.ts';
export * from './settings/json-file.ts';
export * from './settings/key-file.ts';
export * from './settings/names.ts';
export * from './settings/validate.ts';
export {
  parseYaml,
  parseYamlFile,
  type SettingOverrides,
  yamlDocumentIn,
} from './settings/yaml-file.ts';
export * from './until.ts';
