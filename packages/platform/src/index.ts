/**
 * The Node.js adapters and general-purpose helpers that the core packages need: clock, randomness,
 * cryptography, text and key files, network errors and exit codes.
 *
 * Published declarations must refer to `@cairn/platform/clock` instead of this file, whose types
 * require Node.js and would not compile in a browser project.
 */
export * from './clock.ts';
export * from './errors.ts';
export * from './freed-memory.ts';
export * from './get-or-create.ts';
export * from './key-files.ts';
export * from './loopback.ts';
export * from './network.ts';
export * from './node-crypto.ts';
export * from './secret-file.ts';
export * from './text.ts';
