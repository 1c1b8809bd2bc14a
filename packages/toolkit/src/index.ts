/**
 * Code shared by the tools: errors with exit codes, file readers, polling and number
 * formats.
 */
export * from './errors.ts';
export * from './files.ts';
export * from './interrupt.ts';
export * from './lines.ts';
export * from './numbers.ts';
export * from './until.ts';
