/**
 * Finds the local cluster that `cairn up` keeps in a directory `.cairn`: `CAIRN_DIR`, otherwise in
 * the working directory or the nearest directory above it.
 */
import { existsSync, statSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { isName, parseEditedJson } from '@cairn/ledger';
import { readTextFile, variableIn } from '@cairn/platform';
import { cairnError } from '@cairn/transport';

export type Environment = Readonly<Record<string, string | undefined>>;

const FOLDER = '.cairn';
const NEAR = `./${FOLDER}`;
const CLUSTER_FILE = 'cluster.json';

export interface LocalCluster {
  readonly folder: string;
  readonly nats: string;
  readonly seedFile: string;
}

/** A sentence if it belongs to another user, who could replace its keys and choose the server. */
export function foreignOwnerOf(folder: string): string | null {
  const owner = statSync(folder, { throwIfNoEntry: false })?.uid;
  const user = process.getuid?.();
  if (owner === undefined || user === undefined || owner === user || owner === 0) return null;
  return `${folder} belongs to another user (${owner}); choose a directory of your own`;
}

/** It may not exist. A directory of another user above the working directory is passed over. */
export function localClusterDirectory(
  environment: Environment,
  workingDirectory = process.cwd(),
): string {
  const given = variableIn(environment, 'CAIRN_DIR');
  if (given !== undefined) return given;
  for (let parent = workingDirectory; ; parent = dirname(parent)) {
    const folder = join(parent, FOLDER);
    const isHere = parent === workingDirectory;
    const isFound = existsSync(join(folder, CLUSTER_FILE));
    if (isFound && (isHere || foreignOwnerOf(folder) === null)) {
      return isHere ? NEAR : relative(workingDirectory, folder);
    }
    if (parent === dirname(parent)) return NEAR;
  }
}

/** `author`: the path of the file with its signing seed, or a user of the local cluster. */
export function authorFileOf(author: string, environment: Environment): string {
  if (!isName(author) || existsSync(author)) return author;
  const path = join(localClusterDirectory(environment), 'keys', `${author}.signing.nk`);
  if (existsSync(path)) return path;
  const message = `There is no file ${author}, and no user of this name has a signing seed in ${dirname(path)}: "cairn user add ${author}" makes one.`;
  throw cairnError('CREDENTIALS_INVALID', { message });
}

/** Null where there is none. Throws `CREDENTIALS_INVALID` for a directory that cannot be trusted. */
export function readLocalCluster(path: string): LocalCluster | null {
  const folder = resolve(path);
  const file = join(folder, CLUSTER_FILE);
  if (!existsSync(file)) return null;
  const foreign = foreignOwnerOf(folder);
  if (foreign !== null) {
    throw cairnError('CREDENTIALS_INVALID', { message: `${foreign} with CAIRN_DIR.` });
  }
  let fault = 'lacks the address of NATS or the login';
  try {
    const { nats, creds } = parseEditedJson(readTextFile(file)) as Record<string, unknown>;
    if (typeof nats === 'string' && typeof creds === 'string') {
      return { folder, nats, seedFile: creds };
    }
  } catch (error) {
    fault = error instanceof SyntaxError ? error.message : 'cannot be read';
  }
  const message = `${file} ${fault}. Correct it, or remove it and run "cairn init" to create it again.`;
  throw cairnError('CREDENTIALS_INVALID', { message });
}
