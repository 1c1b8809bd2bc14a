// Computes balances from a channel that several organizations write to. An account belongs to the
// organization that its name starts with: acme owns acme:main. The owner submits a transfer as one
// signed transaction, under a unique id:
//
//   {"type":"transfer","from":"acme:main","to":"globex:main","amount":30}
//
// One signature covers the debit and the credit, so no writer can submit half of a transfer or
// redirect it. The signature also covers the id and the channel, so it cannot be replayed.
import { jsonOf } from '@cairn/client';
import { createWriterLookup } from '@cairn/client/verification';

const ACCOUNT = /^([a-z][a-z0-9]*):[\w.-]+$/;
const ownerOf = (account) => (typeof account === 'string' ? ACCOUNT.exec(account)?.[1] : undefined);

export class Balances {
  #cents = new Map();
  #writerOf;
  #issuer;

  /**
   * `organizations` has the text of each organization's public file, including former members.
   * `issuer` is the only account that may go negative, and therefore the source of all money.
   */
  constructor({ organizations, issuer }) {
    this.#writerOf = createWriterLookup(organizations);
    this.#issuer = issuer;
  }

  of(account) {
    return this.#cents.get(account) ?? 0;
  }

  /**
   * Returns 'paid', 'declined', 'unauthorized' or 'ignored'. Pass every transaction of
   * `channel.followTransactions({ from: 'oldest' })` once, in order. A receipt proves only that a
   * transfer was ordered, so wait for 'paid' before you deliver anything.
   */
  apply(transaction) {
    const { type, from, to, amount } = jsonOf(transaction) ?? {};
    const isTransfer = type === 'transfer' && ownerOf(from) && ownerOf(to);
    if (!isTransfer || !Number.isSafeInteger(amount) || amount <= 0) return 'ignored';

    const writer = this.#writerOf(transaction);
    if (writer === null && transaction.authorVerified) {
      // Skipping the transfer would disagree with readers that have a newer file.
      throw new Error(`No file names the author of ${transaction.id}. Get the latest files.`);
    }
    // The channel's writers decide whether a key is still valid. `writer.retiredAtMs` must not: an
    // organization could backdate it in a later file, and take back its payments.
    if (writer === null || writer.organization !== ownerOf(from)) return 'unauthorized';

    // The issuer's limit keeps every balance a safe integer.
    const minimum = from === this.#issuer ? Number.MIN_SAFE_INTEGER : 0;
    if (this.of(from) - amount < minimum) return 'declined';
    this.#cents.set(from, this.of(from) - amount);
    this.#cents.set(to, this.of(to) + amount);
    return 'paid';
  }
}
