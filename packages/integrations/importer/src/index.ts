/** Submits the records of text, CSV and JSON files as transactions with stable ids. */

export { openLines } from './line-input.ts';
