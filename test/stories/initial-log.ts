/**
 * Writes a log to an orderer's disk before its first start, using the real store.
 *
 * Each term starts with a no-op. Every other entry is a block with one transaction, signed as that
 * term's leader would sign it. Logs with the same terms up to an index have the same bytes up to
 * that index, so they satisfy the log matching property.
 */
import {
  buildBlock,
  encodeBodyTransaction,
  parseBlockNumber,
  parseTxId,
  utf8,
} from '@cairn/ledger';
import type { Index, MemberId, Term } from '@cairn/raft';
import { type ChannelStore, type EntryToWrite, Store } from '@cairn/store';
import type { Cluster } from '../simulation/world/cluster.ts';
import { signerOf } from '../simulation/world/crypto.ts';
import { firstDirectoryOf } from '../simulation/world/node.ts';
import { EPOCH_MS } from '../simulation/world/node-clock.ts';

/**
 * `terms` starts with the term of block 0, at index 1. `startIfPrepared` is the orderer's current
 * term.
 */
export function writeInitialLog(
  cluster: Cluster,
  name: string,
  terms: readonly number[],
  heardOf: number,
): void {
  const { disk } = cluster.node(name);
  const [genesis] = cluster.genesis;
  let isDone = false;
  const opened = disk.open({
    enter: (run) => run(),
    moment: () => true,
    fatal: (error) => {
      throw error;
    },
  });
  const store = Store.open(opened, { directory: () => firstDirectoryOf(name) });
  const created = { name: cluster.channels[0]!, channelId: genesis!.hash, genesis: genesis!.bytes };
  store.createChannel(created, (channel) => {
    writeLog(store, channel, entriesOf(cluster, terms), heardOf, () => {
      isDone = true;
    });
  });
  cluster.world.runUntil(() => isDone, 1_000);
}

function writeLog(
  store: Store,
  channel: ChannelStore,
  entries: readonly EntryToWrite[],
  heardOf: number,
  done: () => void,
): void {
  const hard = { term: heardOf as Term, vote: 0 as MemberId, commit: 1 as Index };
  const update = { channel, hard, truncateFrom: 0 as Index, entries, index: null };
  store.commit([update], done);
}

/** Builds the entries after block 0. */
function entriesOf({ crypto, genesis }: Cluster, terms: readonly number[]): EntryToWrite[] {
  let newest = genesis[0]!;
  const channelId = newest.hash;
  return terms.slice(1).map((number, at): EntryToWrite => {
    const [index, term] = [(at + 2) as Index, number as Term];
    if (number !== terms[at]) return { index, term, kind: 'noop', block: null };
    const id = parseTxId(`given-${term}-${index}`);
    const payload = utf8(`term ${term}`);
    newest = buildBlock({
      crypto,
      signer: signerOf(crypto, 1),
      header: {
        kind: 'data',
        channelId,
        number: parseBlockNumber(newest.header.number + 1),
        previousHash: newest.hash,
        timestampMs: EPOCH_MS,
        term,
        proposer: 1,
        configNumber: parseBlockNumber(0),
      },
      parts: [encodeBodyTransaction({ id, payload })],
    });
    const { header, bytes } = newest;
    return { index, term, kind: 'data', block: { number: header.number, bytes } };
  });
}
