/** Finds likely mistakes in token files. Earlier releases accept such files, so they stay valid. */
import { WatchedFile } from '@cairn/http';
import { toStandardJson } from '@cairn/platform/edited-json';
import { validateSettings } from '@cairn/toolkit';
import { findRepeatedField } from '../requests/repeated-field.ts';
import { accessFileBeside, httpAccessSchema } from './settings.ts';

/** Does not match a URL, which is a common name for a custom claim. */
const DOTTED_PATH = /^\w+(\.[\w-]+)+$/;

/** Skips an unusable file, which `HttpUsers.problemsOf` reports. */
export function findTokenWarnings(usersFile: string): string[] {
  return [usersFile, accessFileBeside(usersFile)].flatMap((path) => {
    const file = new WatchedFile(path, (text) => [...checkText(toStandardJson(text))]);
    file.refresh();
    return file.content instanceof Error ? [] : file.content.map((fault) => `${path} ${fault}`);
  });
}

function* checkText(json: string): Generator<string> {
  const issuers = validateSettings(httpAccessSchema, JSON.parse(json)).data?.issuers ?? [];
  const repeated = findRepeatedField(json);
  if (repeated !== null) {
    yield `repeats the key "${repeated.name}", and only the last value is used. Specify the key once.`;
  }
  for (const { claim } of issuers.flatMap(({ grants }) => grants)) {
    if (typeof claim !== 'string' || !DOTTED_PATH.test(claim)) continue;
    yield `has a grant on "${claim}", which is read as one name. Write ${JSON.stringify(claim.split('.'))} for a nested claim, or ["${claim}"] if the name contains the dot.`;
  }
}
