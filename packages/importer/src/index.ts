/** Submits the records of text, CSV and JSON files as transactions with stable ids. */

export * from './choose-ids.ts';
export * from './column-ids.ts';
export * from './line-input.ts';
export * from './line-run.ts';
