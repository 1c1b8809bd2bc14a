/**
 * The client: one connection and its channels.
 *
 * Applications use `connect`. `createClient` takes the ports and is for tests, simulation and
 * processes that have a bus already.
 */
import { type Crypto, decodeGenesis, isName, LedgerError, toHex } from '@cairn/ledger';
import { type Clock, nodeCrypto, type Random, realClock, realRandom } from '@cairn/platform';
import {
  type Bus,
  cairnError,
  defaultSubjectPrefix,
  type InfoReply,
  isSubjectPrefix,
  subjectsOf,
} from '@cairn/transport';
import { ChannelClient, type ChannelOptions } from './channel.ts';
import { channelChecks, checkOptions, malformed } from './checks.ts';
import { connectChecks } from './connect/connect-checks.ts';
import { connectTarget, permittedUser } from './connect/connect-target.ts';
import { Connection } from './connect/connection.ts';
import { signingSeedBeside } from './connect/login.ts';
import { findTarget } from './connect/target.ts';
import type { Author, ChannelChoice, ConnectOptions, ReadOptions } from './options.ts';
import { ChannelPin } from './pin.ts';
import type { AskingPorts } from './read/asking.ts';
import { ChannelReader } from './read/reader.ts';
import { withManyListeners } from './signals.ts';
import { signerOf } from './submit/signing.ts';
import { TransactionIds } from './submit/transactions.ts';

const CONNECT_TIMEOUT_MS_DEFAULT = 5_000;

export interface ClientPorts {
  readonly clock: Clock;
  readonly random: Random;
  readonly crypto: Crypto;
  readonly prefix?: string | undefined;
  /** NATS user of the bus, if requests must name it. */
  readonly user?: string | undefined;
  /** For calls that name no other time; default 10,000. */
  readonly timeoutMs?: number | undefined;
  /** Signs changes of settings for which no approvals are given. */
  readonly administrator?: Author | undefined;
}

const optionNames = { servers: '`servers`', credentials: '`credentials`', user: '`user`' };

/**
 * Without options it connects to the local cluster (`cairn up`), or to what the variables of the
 * command line name. Rejects at once with `MALFORMED_REQUEST`, `CREDENTIALS_INVALID`,
 * `NATS_NOT_TRUSTED`, `NOT_AUTHENTICATED` or `NOT_ALLOWED`, and after `connectTimeoutMs` with
 * `NO_NATS`. Once connected, the client reconnects without limit.
 *
 * The connection keeps the program running until `close`.
 *
 * @example
 * const client = await connect({ servers: 'nats://10.0.0.1:4222', credentials: 'keys/shop.nk' });
 */
export async function connect(options: ConnectOptions = {}): Promise<Client> {
  checkOptions('connect', options, connectChecks);
  const { crypto = nodeCrypto, prefix, name = 'cairn-client' } = options;
  const { connectTimeoutMs = CONNECT_TIMEOUT_MS_DEFAULT } = options;
  checkPrefix(prefix);
  checkUser(options.user);
  const target = findTarget(options, process.env, optionNames);
  const bus = await connectTarget(target, { name, optionNames, connectTimeoutMs });
  const user = await permittedUser(bus, prefix ?? defaultSubjectPrefix, target.user);
  const ports = { clock: realClock, random: realRandom, crypto, prefix };
  const administrator = signingSeedBeside(target.loginFrom);
  return createClient(bus, { ...ports, user: user ?? undefined, administrator });
}

/** The client closes the bus when it is closed. */
export function createClient(bus: Bus, ports: ClientPorts): Client {
  checkPrefix(ports.prefix);
  checkUser(ports.user);
  return new Client(bus, ports);
}

export class Client {
  readonly #bus: Bus;
  readonly #ports: ClientPorts;
  readonly #connection: Connection;
  readonly #ids: TransactionIds;
  readonly #closed = new AbortController();
  readonly #channels = new Map<string, ChannelClient>();

  constructor(bus: Bus, ports: ClientPorts) {
    this.#bus = bus;
    this.#ports = ports;
    this.#connection = new Connection(bus);
    this.#ids = new TransactionIds(ports.clock, ports.random);
    withManyListeners(this.#closed.signal);
  }

  get connected(): boolean {
    return this.#bus.connected;
  }

  /**
   * Returns the same `ChannelClient` for the same choice, so that all submissions share frames. `genesis` or `channelId`
   * pins the ledger; without either, the first reply is trusted.
   *
   * @example
   * const payments = client.channel('payments', { genesis: await readFile('payments.genesis') });
   */
  channel(name: string, choice: ChannelChoice = {}): ChannelClient {
    checkChannelName(name);
    checkOptions('channel', choice, channelChecks);
    const channelId = this.#channelIdOf(name, choice);
    const author = choice.author === undefined ? null : signerOf(choice.author, this.#ports.crypto);
    const signer = author === null ? '' : toHex(author.publicKey);
    const key = [name, channelId ?? '', choice.verify !== false, signer, choice.state ?? ''].join(
      ' ',
    );
    const known = this.#channels.get(key);
    if (known !== undefined) return known;
    const options = { ...this.#channelOptions(name, channelId, choice), author };
    const channel = new ChannelClient(options, this.#channelPorts());
    this.#channels.set(key, channel);
    return channel;
  }

  /** Of the ledger that has this name now, whatever `channel` has pinned. Keeps nothing in memory. */
  info(name: string, options: ReadOptions = {}): Promise<InfoReply> {
    checkChannelName(name);
    return new ChannelReader(this.#channelOptions(name, null, {}), this.#channelPorts()).info(
      options,
    );
  }

  /**
   * Ends open submissions with their last known outcome, and streams with `CLIENT_CLOSED`. A program that has nothing else
   * to do ends then, and not before.
   */
  async close(): Promise<void> {
    if (this.#closed.signal.aborted) return;
    const message = 'The client was closed. Connect again to continue.';
    this.#closed.abort(cairnError('CLIENT_CLOSED', { message }));
    await this.#bus.close();
  }

  #channelOptions(name: string, channelId: string | null, choice: ChannelChoice): ChannelOptions {
    const { crypto, prefix, user } = this.#ports;
    return {
      channel: name,
      subjects: subjectsOf(prefix ?? defaultSubjectPrefix, user),
      pin: new ChannelPin(name, channelId),
      crypto,
      genesis: choice.genesis ?? null,
      state: choice.state ?? null,
      verify: choice.verify !== false,
      author: null,
      administrator: this.#ports.administrator ?? null,
      ids: this.#ids,
    };
  }

  #channelPorts(): AskingPorts {
    const { clock, random, timeoutMs } = this.#ports;
    const { signal: closed } = this.#closed;
    return { bus: this.#bus, connection: this.#connection, clock, random, timeoutMs, closed };
  }

  #channelIdOf(channel: string, { channelId, genesis }: ChannelChoice): string | null {
    if (genesis === undefined) return channelId ?? null;
    const decoded = decodeGenesis(this.#ports.crypto, genesis);
    if (decoded instanceof LedgerError) {
      const message = `The genesis block given for ${channel} is not one: ${decoded.message}.`;
      throw cairnError('VERIFICATION_FAILED', { channel, message });
    }
    const found = toHex(decoded.block.hash);
    if (channelId === undefined || channelId === found) return found;
    const message = `The genesis block given for ${channel} has the hash ${found}, not the channel id given.`;
    throw cairnError('CHANNEL_MISMATCH', { channel, message });
  }
}

function mustBe(holds: boolean, value: unknown, rule: string): void {
  if (holds) return;
  throw malformed(`${JSON.stringify(value)} ${rule}`);
}

function checkPrefix(prefix: string | undefined): void {
  const rule = 'cannot be the first token of subjects: use letters, digits, - and _.';
  mustBe(prefix === undefined || isSubjectPrefix(prefix), prefix, rule);
}

function checkUser(user: string | undefined): void {
  const rule = 'is not the name of a user: use a-z, 0-9 and -, a letter first.';
  mustBe(user === undefined || isName(user), user, rule);
}

function checkChannelName(name: string): void {
  const rule = 'is not the name of a channel: use a-z, 0-9 and -, a letter first.';
  mustBe(typeof name === 'string' && isName(name), name, rule);
}
