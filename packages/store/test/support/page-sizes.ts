/** LMDB gives a new file the page size of its machine, and keeps that of an existing file. */
import { open } from 'lmdb';
import { lmdbOptions } from '../../src/lmdb/lmdb-file.ts';

/** The page sizes of x86-64, Apple silicon and some ARM servers. */
export const PAGE_SIZES = [4_096, 16_384, 65_536];

/** Creates an empty data file as a machine with this page size would. */
export const createDataFile = (directory: string, pageBytes: number): Promise<void> =>
  open(directory, { ...lmdbOptions(2 ** 30, false), pageSize: pageBytes }).close();
