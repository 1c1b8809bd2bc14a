/** The repository root and its files, for the tests and benchmarks. */
export { checkout, listFiles, packageFolders } from '@cairn/tools/checkout';
