/** The test ledger, for the tests of packages that cannot depend on it. See `memory.ts`. */
export * from '@cairn/testing';
