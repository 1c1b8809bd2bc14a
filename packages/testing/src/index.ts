/**
 * An in-process ledger for the unit tests of applications: the real orderer and the real client,
 * on an in-memory bus and disk.
 *
 * The declarations of this file are published, so they may refer only to `@cairn/client`.
 */
import { type ChannelClient, type Client, createClient, type Signer } from '@cairn/client';
import { rejectConditions } from '@cairn/client/internal';
import { nodeCrypto, realClock, realRandom } from '@cairn/platform';
import { TestAuthors } from './authors.ts';
import { startMemoryOrderer } from './memory-orderer.ts';
import { Outages } from './outages.ts';
import { UnknownOutcomes } from './unknown-outcomes.ts';

/** The options of `startTestLedger`. */
export interface TestLedgerOptions {
  /** The names of the channels to create. Defaults to `['mychannel']`. */
  readonly channels?: readonly string[] | undefined;
  /** The authors to create. `acme-shop` belongs to the organization `acme`. */
  readonly authors?: readonly string[] | undefined;
  /** Creates these authors too, and restricts `channels` to them. */
  readonly writers?: readonly string[] | undefined;
}

/** A running in-process ledger. */
export interface TestLedger {
  /**
   * A connected client, with a generated administrator key. Its `createChannel` starts an orderer
   * for each new name in `members`. These orderers generate their keys, so omit a member's `key`.
   */
  readonly client: Client;
  /** The first channel, opened with `client`. */
  readonly channel: ChannelClient;
  /** The genesis block of the first channel, for `verifyProof`. */
  readonly genesis: Uint8Array;
  /** The authors' organization files, for `createWriterLookup` and `verifyProof`. */
  readonly organizations: readonly string[];
  /** Returns a value for the `author` option. */
  author(name: string): Signer;
  /** Connects another client, which acts like a second instance of the application. */
  connect(): Client;
  /**
   * Makes the next submission, append, update or atomic batch fail with `OUTCOME_UNKNOWN`. With
   * `committed: true`, the orderer processes the request and its reply is lost. With
   * `committed: false`, the request is lost. Each call affects one request, which can carry several
   * concurrent submissions. The fault stops a `submitMany` call with `ordered: true`.
   */
  injectUnknownOutcome(options: { readonly committed: boolean }): void;
  /**
   * Cuts off all clients, including later ones, until `endOutage`. As in production, a call keeps
   * retrying until its timeout, so pass a short `timeoutMs`. Its error then has `cause` as its code
   * or as the code of its cause. Calls with `untilCommitted` and streams wait for the outage to end.
   *
   * `DISCONNECTED`, the default, simulates a NATS server that is down. `NO_ANSWER` simulates
   * orderers that hang, `NO_LEADER` a lost quorum, and `NOT_AUTHENTICATED` a revoked login. A second
   * call changes the cause.
   *
   * @example
   * ledger.startOutage();
   * await assert.rejects(ledger.channel.height({ timeoutMs: 50 }), { code: 'DISCONNECTED' });
   * ledger.endOutage();
   */
  startOutage(options?: {
    readonly cause?: 'DISCONNECTED' | 'NO_ANSWER' | 'NO_LEADER' | 'NOT_AUTHENTICATED' | undefined;
  }): void;
  /** Ends the outage, if there is one. Waiting calls and streams resume, and no block is lost. */
  endOutage(): void;
  /** Closes all clients, stops the orderers and discards the blocks. */
  close(): Promise<void>;
}

/**
 * Starts an empty ledger with one orderer, and resolves when it accepts transactions. Ledgers are
 * independent of each other, so tests can run concurrently.
 *
 * The ledger needs real timers. To test dates, fake only `Date` and move it forward, as with
 * Vitest's `vi.useFakeTimers({ toFake: ['Date'] })`.
 *
 * In a CommonJS project, Jest 29 and 30 need the setup file in the README of `@cairn/testing`. In a
 * project of ES modules, they need `NODE_OPTIONS=--experimental-vm-modules`.
 *
 * @example
 * const ledger = await startTestLedger();
 * await ledger.channel.submit('pay 5 to alice', { id: 'payment-17' });
 * await ledger.close();
 */
export async function startTestLedger(options: TestLedgerOptions = {}): Promise<TestLedger> {
  const { channels = ['mychannel'], authors: names, writers, ...others } = options;
  const [unknown] = Object.keys(others);
  if (unknown !== undefined) {
    throw new TypeError(
      `startTestLedger has no option "${unknown}". Its options are channels, authors and writers.`,
    );
  }
  if (!Array.isArray(channels) || channels.length === 0) {
    throw new TypeError('The option channels must be an array of one or more channel names.');
  }
  const authors = new TestAuthors(names, writers);
  const outages = new Outages();
  const orderer = await startMemoryOrderer(
    outages.broker,
    [...new Set(channels)],
    authors.policies,
  );
  const faults = new UnknownOutcomes();
  const administrator = nodeCrypto.createSigner(realRandom.bytes(32));
  const ports = { clock: realClock, random: realRandom, crypto: nodeCrypto, administrator };
  const clients: Client[] = [];
  let isClosed = false;
  const connect = (): Client => {
    if (isClosed) throw new Error('The test ledger is closed. Start a new ledger for each test.');
    const bus = outages.connect();
    faults.intercept(bus);
    const client = createClient(bus, ports);
    // Only the application knows the names of its orderers, so they start when it lists them.
    const createChannel = client.createChannel.bind(client);
    client.createChannel = (name, definition) => {
      orderer.startMembers(definition?.members);
      return createChannel(name, definition);
    };
    clients.push(client);
    return client;
  };
  const client = connect();
  const { genesis } = orderer;
  return {
    client,
    channel: client.channel(channels[0], { genesis }),
    genesis,
    organizations: authors.organizations,
    author: (name) => authors.signerOf(name),
    connect,
    injectUnknownOutcome(fault) {
      rejectConditions('injectUnknownOutcome', fault, ['committed']);
      faults.add(fault?.committed);
    },
    startOutage(outage = {}) {
      if (typeof outage !== 'object' || Object.keys(outage).some((name) => name !== 'cause')) {
        throw new TypeError("startOutage has only the option cause, as in { cause: 'NO_ANSWER' }.");
      }
      outages.start(outage.cause);
    },
    endOutage: () => outages.end(),
    async close() {
      isClosed = true;
      await Promise.all(clients.map((each) => each.close()));
      orderer.stop();
    },
  };
}
