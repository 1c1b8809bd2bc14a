/** The archive server, for the tests of packages that the archiver depends on. See `memory.ts`. */
export * from '@cairn/archiver/files';
