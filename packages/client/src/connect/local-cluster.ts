/**
 * Finds the cluster directory of the local cluster that `cairn up` manages. It is `CAIRN_DIR` if
 * that is set, and otherwise the `.cairn` in the working directory or its nearest ancestor that has
 * one.
 */
import { existsSync, statSync } from 'node:fs';
import { basename, dirname, join, relative, resolve } from 'node:path';
import { isName } from '@cairn/ledger';
import { readTextFile, variableIn } from '@cairn/platform';
import { parseEditedJson } from '@cairn/platform/edited-json';
import { invalid } from './login.ts';

export type Environment = Readonly<Record<string, string | undefined>>;

const FOLDER = '.cairn';
const DEFAULT_FOLDER = `./${FOLDER}`;
const CLUSTER_FILE = 'cluster.json';
const MACHINES_FILE = 'machines.json';

/** Give this advice only if `isLocalCluster` returns true. */
export const START_ADVICE = 'Start the local cluster with "cairn up".';

export interface LocalCluster {
  readonly folder: string;
  /** @deprecated Use `folder`. */
  readonly directory?: string;
  readonly nats: string;
  readonly seedFile: string;
}

/** The NATS servers of a directory that `cairn deploy` manages. */
export interface Deployment {
  /** Empty if the operator runs the servers elsewhere. */
  readonly servers: readonly string[];
  readonly caFile: string;
}

/**
 * Returns an error message if the directory belongs to another user, who could replace its keys and
 * server address. Otherwise returns null.
 */
export function foreignOwnerOf(folder: string): string | null {
  const owner = statSync(folder, { throwIfNoEntry: false })?.uid;
  const user = process.getuid?.();
  if (owner === undefined || user === undefined || owner === user || owner === 0) return null;
  return `${folder} belongs to another user (${owner}); run as that user (in Docker, with --user), or choose a directory of your own`;
}

/**
 * Returns the cluster directory, which may not exist. Skips other users' directories in ancestors
 * of the working directory.
 */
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
      return isHere ? DEFAULT_FOLDER : relative(workingDirectory, folder);
    }
    if (parent === dirname(parent)) return DEFAULT_FOLDER;
  }
}

/** Resolves `author`, a signing seed file or a user of the local cluster, to a file path. */
export function authorFileOf(author: string, environment: Environment): string {
  if (!isName(author) || existsSync(author)) return author;
  const path = join(localClusterDirectory(environment), 'keys', `${author}.signing.nk`);
  if (existsSync(path)) return path;
  const message = `There is no file ${author}, and no user with that name has a signing seed in ${dirname(path)}. Create one with "cairn user add ${author}".`;
  throw invalid(message);
}

/** Returns null if there is no cluster. Throws `CREDENTIALS_INVALID` if it cannot be trusted. */
export function readLocalCluster(path: string): LocalCluster | null {
  const folder = resolve(path);
  const file = join(folder, CLUSTER_FILE);
  if (!existsSync(file)) return null;
  const foreign = foreignOwnerOf(folder);
  if (foreign !== null) throw invalid(`${foreign} with CAIRN_DIR.`);
  let fault = 'lacks the address of NATS or the login';
  try {
    const { nats, creds } = parseEditedJson(readTextFile(file)) as Record<string, unknown>;
    if (typeof nats === 'string' && typeof creds === 'string') {
      // A deployment's directory is copied between machines, and need not keep its path.
      const isDeployment = existsSync(join(folder, MACHINES_FILE));
      const seedFile = isDeployment ? join(folder, 'keys', basename(creds)) : creds;
      return { folder, directory: folder, nats, seedFile };
    }
  } catch (error) {
    fault = error instanceof SyntaxError ? error.message : 'cannot be read';
  }
  const message = `${file} ${fault}. Correct it, or remove it and run "cairn init" to create it again.`;
  throw invalid(message);
}

/** Returns null unless the directory lists machines. Throws `CREDENTIALS_INVALID` for a damaged list. */
export function readDeployment({ folder }: LocalCluster): Deployment | null {
  const file = join(folder, MACHINES_FILE);
  if (!existsSync(file)) return null;
  try {
    const { machines } = parseEditedJson(readTextFile(file)) as {
      machines: { host: string; runsNats: boolean }[];
    };
    const servers = machines.filter((it) => it.runsNats).map(({ host }) => `tls://${host}:4222`);
    return { servers, caFile: join(folder, 'tls', 'ca.pem') };
  } catch {
    throw invalid(
      `${file} is damaged. Correct it, or remove it and run "cairn init --machines" to create it again.`,
    );
  }
}
