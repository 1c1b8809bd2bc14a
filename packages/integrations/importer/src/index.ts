/** Submits the records of text, CSV and JSON files as transactions with stable ids. */

export * from './column-ids.ts';
export * from './excerpts.ts';
export * from './import-plan.ts';
export * from './line-input.ts';
export * from './line-run.ts';
export * from './prepare-import.ts';
