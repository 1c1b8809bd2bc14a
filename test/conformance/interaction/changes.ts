/**
 * Encodes configuration changes in this harness's entries, and formats them as etcd does.
 *
 * An entry without data is the empty change, which leaves a joint configuration. Other entries hold
 * a line such as `v2 auto v3 l4`, with the entry kind, the transition and the operations.
 */

import type { ConfChange, Entry } from '@cairn/raft';
import { type EtcdOperation, parseOperations, toCoreOperation } from '../confchange.ts';

/**
 * An etcd configuration change. The core has no equivalent of etcd's transitions. `explicit` enters
 * a joint configuration. `implicit` also leaves it automatically. `auto` is a simple change if it
 * has one operation, and `implicit` otherwise.
 */
export interface EtcdChange {
  readonly transition: 'auto' | 'implicit' | 'explicit';
  readonly operations: readonly EtcdOperation[];
}

export function toCoreChange({ transition, operations }: EtcdChange): ConfChange {
  const isSimple = transition === 'auto' && operations.length === 1;
  return { transition: isSimple ? 'simple' : 'joint', operations: operations.map(toCoreOperation) };
}

const letters: Readonly<Record<EtcdOperation['kind'], string>> = {
  addVoter: 'v',
  addLearner: 'l',
  remove: 'r',
  update: 'u',
};

const operationText = (operation: EtcdOperation): string =>
  `${letters[operation.kind]}${operation.id}`;

export function encodeChange(change: EtcdChange, v1: boolean): Uint8Array {
  if (change.operations.length === 0 && change.transition === 'auto') return new Uint8Array(0);
  const operations = change.operations.map(operationText);
  const words = [v1 ? 'v1' : 'v2', change.transition, ...operations];
  return new TextEncoder().encode(words.join(' '));
}

function wordsOf(data: Uint8Array): readonly string[] {
  return data.byteLength === 0 ? ['v2', 'auto'] : new TextDecoder().decode(data).split(' ');
}

export function decodeChange(entry: Entry): EtcdChange {
  const [, transition, ...operations] = wordsOf(entry.data);
  return {
    transition: transition as EtcdChange['transition'],
    operations: parseOperations(operations.join(' ')),
  };
}

/** `EntryConfChangeV2 v3 l4` */
export function describeChange(data: Uint8Array): string {
  const [kind, , ...operations] = wordsOf(data);
  return [kind === 'v1' ? 'EntryConfChange' : 'EntryConfChangeV2', ...operations].join(' ');
}
