/**
 * Writes an orderer's YAML configuration. Later runs update only the settings that the cluster
 * controls, and preserve the operator's edits.
 */
import { existsSync } from 'node:fs';
import { dirname, relative, resolve } from 'node:path';
import {
  clusterMismatch,
  parseYaml,
  readTextOrFail,
  writeIfDifferent,
  yamlDocumentIn,
} from '@cairn/toolkit';
import { type Document, isMap, isNode } from 'yaml';
import { removeGeneratedChannels } from '../compat/old-directories.ts';
import type { ClusterFile, OrdererEntry } from './cluster-file.ts';
import { ownAdministrator } from './organizations.ts';
import { organizationOf } from './own-organization.ts';
import type { ClusterDirectory } from './paths.ts';
import { type OrdererPorts, portOf } from './ports.ts';
import { runningProcess } from './processes.ts';

const HEADER_COMMENT = ` One orderer of a local cluster. Paths are relative to this file.
 Every setting can be given as a variable too: http.port is CAIRN_HTTP_PORT.
 The ports and the NATS address are set by "cairn up"; you can edit everything else.`;

/**
 * The log is limited to two files of this size: about a day under light load, or an hour under
 * heavy load.
 */
const LOG_BYTES_MAX = 100_000_000;

function emptyDocument(): Document {
  const document = yamlDocumentIn('name: orderer\n');
  document.commentBefore = HEADER_COMMENT;
  return document as unknown as Document;
}

/** Throws `CLUSTER_MISMATCH` if the operator's edits are not valid YAML. */
function readDocument(path: string): Document {
  const text = readTextOrFail(path);
  parseYaml(path, text, clusterMismatch);
  return yamlDocumentIn(text) as unknown as Document;
}

type Path = readonly (string | number)[];

/** Replaces the node only if its value differs, to keep its comments and style. */
function setValue(document: Document, path: Path, value: unknown): void {
  const present = document.getIn(path);
  const plain =
    present !== null && typeof present === 'object' ? JSON.stringify(present) : undefined;
  if (present === value || plain === JSON.stringify(value)) return;
  document.setIn(path, document.createNode(value));
}

/** Returns undefined if the orderer has no file. */
function documentOf(clusterDir: ClusterDirectory, name: string): Document | undefined {
  const path = clusterDir.ordererFile(name);
  return existsSync(path) ? readDocument(path) : undefined;
}

/** Returns a top-level setting from the orderer's file, or undefined if either is missing. */
export const settingOf = (clusterDir: ClusterDirectory, name: string, key: string): unknown =>
  documentOf(clusterDir, name)?.get(key);

const servesHttps = (clusterDir: ClusterDirectory, name: string): boolean =>
  documentOf(clusterDir, name)?.hasIn(['http', 'tls']) === true;

/**
 * Returns the orderer's configured data directory, which the operator may have moved to another
 * disk.
 */
export function dataDirectoryOf(clusterDir: ClusterDirectory, name: string): string {
  const path = clusterDir.ordererFile(name);
  const directory = settingOf(clusterDir, name, 'directory');
  return typeof directory === 'string' ? resolve(dirname(path), directory) : clusterDir.data(name);
}

export const buildOrdererEntry = (
  clusterDir: ClusterDirectory,
  name: string,
  ports: OrdererPorts,
): OrdererEntry => ({
  name,
  pid: runningProcess(clusterDir, name)?.pid ?? null,
  http: `${servesHttps(clusterDir, name) ? 'https' : 'http'}://127.0.0.1:${ports.http}`,
  operations: `http://127.0.0.1:${ports.operations}`,
  data: dataDirectoryOf(clusterDir, name),
  log: clusterDir.log(name),
});

export const operatorsOf = (clusterDir: ClusterDirectory, name: string): unknown[] =>
  [documentOf(clusterDir, name)?.toJS().operators ?? []].flat();

/** Keeps the other operators. The orderer obeys the old key until it restarts. */
export function replaceOperator(
  clusterDir: ClusterDirectory,
  name: string,
  oldKey: string,
  key: string,
): void {
  const path = clusterDir.ordererFile(name);
  const document = readDocument(path);
  const others = operatorsOf(clusterDir, name).filter((each) => each !== oldKey && each !== key);
  setValue(document, ['operators'], [key, ...others]);
  writeIfDifferent(path, document.toString());
}

/** Sets or deletes one entry of `channels`. The orderer reads the setting at its next start. */
export function setPin(
  clusterDir: ClusterDirectory,
  name: string,
  channel: string,
  genesisFile: string | null,
): void {
  const path = clusterDir.ordererFile(name);
  const document = readDocument(path);
  const pins: ({ name?: unknown } | null)[] = [document.toJS().channels ?? []].flat();
  const at = pins.findIndex((pin) => pin?.name === channel);
  if (genesisFile !== null) {
    const pin = { name: channel, genesis: relative(dirname(path), genesisFile) };
    if (pins.length === 0) setValue(document, ['channels'], [pin]);
    else setValue(document, ['channels', at === -1 ? pins.length : at], pin);
  } else if (at === -1) return;
  else document.deleteIn(pins.length === 1 ? ['channels'] : ['channels', at]);
  writeIfDifferent(path, document.toString());
}

/**
 * Sets `http.usersFile` unless the operator has, so that a copy of the configuration stays protected
 * on a machine without the token files. A cluster without tokens does not get the setting, because
 * its deployments do not copy those files. Orderers added later inherit it.
 */
export function recordUsersFile(clusterDir: ClusterDirectory, name: string): void {
  const path = clusterDir.ordererFile(name);
  const document = documentOf(clusterDir, name);
  if (document === undefined || document.hasIn(['http', 'usersFile'])) return;
  const usersFile = relative(dirname(path), clusterDir.httpUsers);
  if (isMap(document.get('http'))) setValue(document, ['http', 'usersFile'], usersFile);
  else setValue(document, ['http'], { usersFile });
  writeIfDifferent(path, document.toString());
}

export function writeOrdererFile(
  clusterDir: ClusterDirectory,
  { nats, orderers }: Pick<ClusterFile, 'nats' | 'orderers'>,
  { name, http, operations }: OrdererEntry,
  { prefix, isFirstRelease = false }: { prefix: string; isFirstRelease?: boolean },
): void {
  const path = clusterDir.ordererFile(name);
  const isNew = !existsSync(path);
  const document = isNew ? emptyDocument() : readDocument(path);
  const fromFile = (target: string): string => relative(dirname(path), target);
  const set = (keys: Path, value: unknown): void => setValue(document, keys, value);
  if (isNew) {
    set(['name'], name);
    set(['directory'], fromFile(clusterDir.data(name)));
    set(['log', 'file'], fromFile(clusterDir.log(name)));
    set(['log', 'fileBytesMax'], LOG_BYTES_MAX);
    set(['prefix'], prefix);
    set(['keys', 'loginSeedFile'], fromFile(clusterDir.loginSeed(name)));
    set(['keys', 'signingSeedFile'], fromFile(clusterDir.signingSeed(name)));
    if (organizationOf(clusterDir) !== null) set(['operators'], [ownAdministrator(clusterDir)]);
    for (const [keys, value] of inheritedSettings(clusterDir, orderers)) set(keys, value);
  }
  set(['nats', 'servers'], [nats]);
  set(['http', 'port'], portOf(http));
  set(['operations', 'port'], portOf(operations));
  if (isFirstRelease) removeGeneratedChannels(document);
  writeIfDifferent(path, document.toString());
}

/**
 * The settings that a new orderer takes from the others, in groups that come from one file. Without
 * them, it could not read pruned blocks, and would serve its REST API to anyone, unencrypted.
 */
const INHERITED_SETTINGS: readonly (readonly [Path, ...Path[]])[] = [
  [['archive'], ['keep']],
  [['http', 'usersFile']],
  [['http', 'tls']],
];

function inheritedSettings(
  clusterDir: ClusterDirectory,
  orderers: ClusterFile['orderers'],
): [Path, unknown][] {
  const documents = orderers.map(({ name }) => documentOf(clusterDir, name));
  return INHERITED_SETTINGS.flatMap((group) => {
    const source = documents.find((each) => each?.hasIn(group[0]));
    if (source === undefined) return [];
    return group
      .filter((keys) => source.hasIn(keys))
      .map((keys): [Path, unknown] => {
        const value = source.getIn(keys, true);
        return [keys, isNode(value) ? value.toJS(source) : value];
      });
  });
}
