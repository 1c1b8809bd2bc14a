/**
 * Writes every file outside LMDB. `test/file-writers.test.ts` rejects other code that does.
 *
 * By default, a change is complete, atomic and synced when the function returns, including any
 * directories that it created. A replaced file keeps its mode and owner. Failures are thrown as a
 * `FileError`, which names the file.
 *
 * This module has its own entry point, `@cairn/platform/files`, so that the client library does not
 * load the writers.
 */
export * from './append-only-file.ts';
export { accessErrorOf, errnoOf, FileError, isRenameUnsupported, systemReason } from './errors.ts';
export * from './large-files.ts';
export { resolveLinks } from './links.ts';
export { openFile, openInput, openSafeFiles, withDescriptor, withSafeFiles } from './open.ts';
export {
  createFile,
  isStream,
  linkFile,
  makeDirectory,
  movePath,
  namesIn,
  overwriteFile,
  removeFile,
  syncPath,
  writeFile,
  writeOutput,
} from './write.ts';
