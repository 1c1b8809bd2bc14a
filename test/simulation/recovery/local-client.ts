/**
 * A client that can reach only one orderer, so every reply on a shared subject is that orderer's.
 * It asks about the receipts of any history: by lookup, by block number and by resubmission.
 */
import { utf8 } from '@cairn/ledger';
import { type Bus, jsonIn } from '@cairn/transport';
import type { ClientRequest } from '../clients/requests.ts';
import type { NodeName } from '../oracle/observer.ts';
import { type Cluster, subjects } from '../world/cluster.ts';
import type { Rng } from '../world/random.ts';
import type { FenceChecker } from './fence-checker.ts';
import type { Histories } from './histories.ts';

const TIMEOUT_MS = 3_000;

interface Reply {
  readonly error?: { readonly code: string };
  readonly blockHash?: string;
  readonly block?: number | { readonly hash: string };
}

export class LocalClient {
  readonly #cluster: Cluster;
  readonly #node: NodeName;
  readonly #histories: Histories;
  readonly #checker: FenceChecker;
  readonly #bus: Bus;

  constructor(cluster: Cluster, node: NodeName, histories: Histories, checker: FenceChecker) {
    this.#cluster = cluster;
    this.#node = node;
    this.#histories = histories;
    this.#checker = checker;
    this.#bus = cluster.connectClient(`${node}-client`);
    for (const { name } of cluster.nodes)
      cluster.network.setSevered(`${node}-client`, name, name !== node);
  }

  askAbout({ id, payload, place, channel }: ClientRequest, rng: Rng): void {
    const { world } = this.#cluster;
    const node = this.#node;
    const [question, subject, body] = rng.pick([
      [`a lookup of ${id}`, subjects.transaction(channel), utf8(id)],
      [`a lookup of ${id}`, subjects.transaction(channel), utf8(id)],
      [`a fetch of block ${place!.block}`, subjects.fetch(channel), utf8(`${place!.block}`)],
      [`a resubmission of ${id}`, subjects.submitTo(channel, node), payload],
    ] as const);
    const headers = body === payload ? { 'Nats-Msg-Id': id } : {};
    const askedAtMs = world.nowMs;
    this.#bus.request(subject, body, { timeoutMs: TIMEOUT_MS, headers }, (outcome) => {
      if (outcome.kind !== 'reply') return;
      const { error, block, blockHash } = jsonIn(outcome.message) as Reply;
      if (error !== undefined && error.code !== 'BLOCK_NOT_FOUND') return;
      const hash = typeof block === 'object' ? block.hash : blockHash;
      const found = hash === undefined ? null : this.#histories.blockWithHash(hash);
      const receipt = this.#histories.blockWithHash(place!.blockHash);
      this.#checker.answered({ node, question, askedAtMs, receipt, found });
    });
  }
}
