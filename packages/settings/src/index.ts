/** Reads and validates the files that users edit: YAML and JSON settings, and key files. */
export * from './errors.ts';
export * from './issues.ts';
export * from './json-file.ts';
export * from './key-file.ts';
export * from './names.ts';
export * from './validate.ts';
export * from './yaml.ts';
