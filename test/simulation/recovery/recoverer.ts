/** An administrator who sends the requests of `cairn recover`. */
import { administer } from '@cairn/client/administration';
import { type Approval, approveRecovery, asHash, fromHex } from '@cairn/ledger';
import { type Bus, jsonIn, type RecoverReply } from '@cairn/transport';
import { type Cluster, subjects } from '../world/cluster.ts';
import { clockOf } from '../world/node-clock.ts';

export class Recoverer {
  readonly #cluster: Cluster;
  readonly #bus: Bus;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.#bus = cluster.connectClient('administrator');
  }

  /** Throws if the orderer rejects a request, and gives up if it does not reply. */
  async recoverFrom(orderer: string): Promise<void> {
    const { world, channels, genesis, administrator } = this.#cluster;
    const clock = clockOf(world, { rate: 1, wallAheadMs: 0 }, (run) => run());
    const ports = { bus: this.#bus, subjects, clock, timeoutMs: 5_000 };
    const request = (hash: string | null, approvals: readonly Approval[]) =>
      administer(orderer, 'recover', { channel: channels[0], hash, approvals }, ports);
    const reply = await request(null, []);
    if (reply === null) return;
    const { hash } = jsonIn(reply) as RecoverReply;
    const place = { channelId: genesis[0]!.hash, previousHash: asHash(fromHex(hash)), orderer };
    await request(hash, administrator ? [approveRecovery(administrator, place)] : []);
  }
}
