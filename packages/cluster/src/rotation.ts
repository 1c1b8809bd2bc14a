/** The entry point for key rotation. It is separate from the index because it loads LMDB. */
export * from './lifecycle/replace-key.ts';
export * from './lifecycle/rotate-key.ts';
