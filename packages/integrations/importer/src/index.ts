/** Submits the records of text, CSV and JSON files as transactions with stable ids. */

export { headerNameIn } from './column-ids.ts';
export { bothSpellings, excerptOf } from './excerpts.ts';
export type { ImportPlan } from './import-plan.ts';
export { type LineInput, openLines } from './line-input.ts';
export { LineRun } from './line-run.ts';
export { predictRejection, readWriteRules } from './predict-rejection.ts';
export { type ImportOptions, prepareImport, rejectUndecided } from './prepare-import.ts';
