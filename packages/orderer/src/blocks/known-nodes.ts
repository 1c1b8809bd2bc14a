/**
 * The names and keys of every node that a channel has ever had. The current configuration is not
 * enough, because old blocks refer to proposers that have since been removed.
 */
import { type ConfigAt, type Node, nodeNameOf, type OrdererName } from '@cairn/ledger';
import type { ChainLog } from './chain-log.ts';

/**
 * This limit exceeds the number of voters in a channel. It bounds memory if an orderer sends frames
 * under many node ids.
 */
const UNCONFIRMED_NAMES_MAX = 64;

export class KnownNodes {
  readonly #log: ChainLog;
  /** The nodes in committed configurations, by id. Ids are never reused. */
  readonly #nodes = new Map<number, Node>();
  /** The latest signing key of each orderer in a committed configuration. */
  readonly #keysByName = new Map<string, string>();
  readonly #unconfirmedNames = new Map<number, OrdererName>();

  /** `configs` are the committed configurations, oldest first. */
  constructor(log: ChainLog, configs: readonly ConfigAt[]) {
    this.#log = log;
    for (const config of configs) this.addConfig(config);
  }

  addConfig({ config }: ConfigAt): void {
    for (const node of config.nodes) {
      this.#nodes.set(node.id, node);
      this.#keysByName.set(node.name, node.key);
    }
    for (const { name, key } of config.members) this.#keysByName.set(name, key);
  }

  /** The nodes that sent frames before the local log listed them. */
  get unconfirmed(): readonly { readonly id: number; readonly name: string }[] {
    return Array.from(this.#unconfirmedNames, ([id, name]) => ({ id, name }));
  }

  nameOf(id: number): OrdererName | null {
    return (
      this.#nodes.get(id)?.name ??
      nodeNameOf(this.#log.newest.state.config.config, id) ??
      this.#unconfirmedNames.get(id) ??
      null
    );
  }

  /** Returns the signing key of a node in any committed configuration, or null. */
  keyOf(id: number): string | null {
    return this.#nodes.get(id)?.key ?? null;
  }

  /** Returns the signing key of a current or removed orderer, or null if it was never a member. */
  keyOfOrderer(name: string): string | null {
    return this.#keysByName.get(name) ?? null;
  }

  /**
   * Records the name of a node from a newer configuration, as given in the subject of its frame.
   */
  noteUnconfirmed(id: number, name: string): void {
    if (this.#unconfirmedNames.get(id) === name) return;
    if (this.#unconfirmedNames.size >= UNCONFIRMED_NAMES_MAX) this.#unconfirmedNames.clear();
    this.#unconfirmedNames.set(id, name as OrdererName);
  }
}
