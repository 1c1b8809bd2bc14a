/** The model that judges the library's results: a list of blocks, with no network and no cache. */
import { deepStrictEqual, ok } from 'node:assert';
import type { CommittedTransaction, Place, Receipt } from '@cairn/client';
import {
  type Block,
  type ChannelConfig,
  configOf,
  idsOf,
  orThrow,
  toHex,
  versionId,
} from '@cairn/ledger';
import type { FinalChain } from '../clients/guarantees.ts';

export const decode = (payload: Uint8Array): string => Buffer.from(payload).toString();

export class LedgerModel {
  readonly blocks: readonly Block[];
  readonly positions: FinalChain['positions'];

  constructor({ blocks, positions }: FinalChain) {
    this.blocks = blocks;
    this.positions = positions;
  }

  payloadOf(id: string): string | undefined {
    const position = this.positions.get(id);
    return position && decode(position.payload);
  }

  idsIn(number: number): readonly string[] {
    return idsOf(this.blocks[number]!.body);
  }

  configIn(number: number): ChannelConfig {
    return orThrow(configOf(this.blocks[number]!));
  }

  /** Returns whether one of the first `height` blocks contains the id. */
  has(id: string, height = this.blocks.length): boolean {
    return (this.positions.get(id)?.block ?? height) < height;
  }

  hasPlace({ number, hash }: Place): boolean {
    const block = this.blocks[number];
    return block !== undefined && toHex(block.hash) === hash;
  }

  checkPlace(place: Place): void {
    ok(this.hasPlace(place), `the ledger has no block ${place.number} with that hash`);
  }

  checkReceipt(receipt: Pick<Receipt, 'id' | 'block' | 'index' | 'blockHash'>, payload: string) {
    const { id, block, index, blockHash } = receipt;
    this.checkPlace({ number: block, hash: blockHash });
    const position = this.positions.get(id);
    ok(position?.block === block && position.index === index, `${id} is not at ${block}/${index}`);
    ok(this.payloadOf(id) === payload, `${id} has a different payload`);
  }

  checkTransaction(id: string, found: CommittedTransaction): void {
    this.checkReceipt(found, decode(found.payload));
    const { timestampMs } = this.blocks[found.block]!.header;
    deepStrictEqual([found.id, found.timestampMs], [id, timestampMs]);
  }

  checkAbsent(id: string, height: number): void {
    ok(!this.has(id, height), `it missed ${id}, whose block had a receipt before the call`);
  }

  checkNewest(key: string, version: number, height: number): void {
    this.checkAbsent(versionId(key, version + 1), height);
  }

  checkNewestConfig(number: number, height: number): void {
    const known = this.blocks.slice(0, Math.max(height, number + 1));
    const newest = known.findLastIndex(({ header }) => header.kind === 'config');
    ok(number === newest, `it reported config block ${number} instead of ${newest}`);
  }

  checkHeight(reported: number, heightMin: number): void {
    const range = `${heightMin} to ${this.blocks.length}`;
    const isPossible = reported >= heightMin && reported <= this.blocks.length;
    ok(isPossible, `it implies the height ${reported}, outside the possible range of ${range}`);
  }

  /** Requires the ids to be consecutive in one block with this payload, or none to have it. */
  checkAtomic(ids: readonly string[], payload: string): void {
    const committed = ids.filter((id) => this.payloadOf(id) === payload);
    if (committed.length === 0) return;
    const { block, index } = this.positions.get(committed[0]!)!;
    deepStrictEqual([committed, this.idsIn(block).slice(index, index + ids.length)], [ids, ids]);
  }
}
