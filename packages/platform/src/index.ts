/**
 * Adapters for the Node.js runtime: clock, randomness, cryptography, text and key files,
 * network errors.
 */
export * from './clock.ts';
export * from './freed-memory.ts';
export * from './genesis-file.ts';
export * from './key-files.ts';
export * from './network.ts';
export * from './node-crypto.ts';
export * from './secret-file.ts';
export * from './text.ts';
