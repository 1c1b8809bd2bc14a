/**
 * The client, which consists of one connection and its channels.
 *
 * Applications use `connect`. `createClient` takes its dependencies as arguments, for tests, the
 * simulator, and processes that already have a bus.
 */
import {
  type Crypto,
  decodeGenesis,
  isName,
  LedgerError,
  NAME_RULE,
  shareClass,
  toHex,
} from '@cairn/ledger';
import { getOrCreate, nodeCrypto } from '@cairn/platform';
import { type Clock, type Random, realClock, realRandom } from '@cairn/platform/clock';
import {
  type Bus,
  cairnError,
  defaultSubjectPrefix,
  type InfoReply,
  isSubjectPrefix,
  subjectsOf,
} from '@cairn/transport';
import { retryAttempts } from './administer/attempts.ts';
import {
  type CreateChannelOptions,
  type CreatedChannel,
  createChannel,
} from './administer/create-channel.ts';
import { readChannelNames, readChannelStatus } from './administer/inspect-channels.ts';
import { readConfiguration } from './administer/settings.ts';
import type { ChannelStatus } from './administer/status/types.ts';
import { Deadline } from './call/deadline.ts';
import { type ClientStats, OpenCalls } from './call/open-calls.ts';
import { untilDoneOrAborted } from './call/signals.ts';
import { ChannelClient, type ChannelOptions } from './channel.ts';
import { channelChecks, checkOptions, duration, malformed, readChecks } from './checks.ts';
import { connectChecks } from './connect/connect-checks.ts';
import { connectTarget, permittedUser } from './connect/connect-target.ts';
import { signingSeedBeside } from './connect/login.ts';
import { findTarget, isLocalCluster } from './connect/resolve-target.ts';
import { RetryBudget } from './flow-control/budget.ts';
import type {
  Author,
  ChannelChoice,
  ConnectOptions,
  DrainOptions,
  ReadOptions,
} from './options.ts';
import { ChannelPin } from './pin.ts';
import { ChannelReader } from './read/reader.ts';
import { portsForNewCall, type RequestPorts } from './retry/retry.ts';
import { Connection } from './routing/connection.ts';
import { ServerSearch } from './routing/server-search.ts';
import { signerOf } from './submit/signing.ts';
import { TransactionIds } from './submit/transactions.ts';

const CONNECT_TIMEOUT_MS_DEFAULT = 5_000;

/** The dependencies of `createClient`, which a simulation can replace. */
export interface ClientPorts {
  readonly clock: Clock;
  readonly random: Random;
  readonly crypto: Crypto;
  /** The first token of all subjects. Defaults to `cairn`. */
  readonly prefix?: string | undefined;
  /** The NATS user of the bus, if request subjects must include it. */
  readonly user?: string | undefined;
  /** The timeout for calls that do not specify one. Defaults to 10,000. */
  readonly timeoutMs?: number | undefined;
  /** Signs configuration changes when the caller provides no approvals. */
  readonly administrator?: Author | undefined;
  /** Returns the id for a channel that is opened by its name alone, or null if it is unknown. */
  readonly channelIdOf?: ((name: string) => string | null) | undefined;
  /** Returns the name of an orderer in the same process, if reads should try its copy first. */
  readonly localOrdererOf?: ((channel: string, channelId: string) => string | null) | undefined;
}

const optionNames = { servers: '`servers`', credentials: '`credentials`', user: '`user`' };

/**
 * Connects to Cairn. Without options, it uses the same environment variables as the CLI, or the
 * local cluster (`cairn up`). Options take precedence over environment variables.
 *
 * Once connected, the client reconnects indefinitely, and keeps the process alive until you call
 * `close`. If the client's NATS server cannot reach a channel's leader for 2 seconds, the client
 * moves to a listed or discovered server that can, and then retries its pending requests and
 * resumes its streams.
 *
 * If it cannot connect, the call rejects immediately with `MALFORMED_REQUEST`,
 * `CREDENTIALS_INVALID`, `NATS_NOT_TRUSTED`, `NOT_AUTHENTICATED` or `NOT_ALLOWED`, or with
 * `NO_NATS` after `connectTimeoutMs`.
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
  const isLocal = isLocalCluster(options, process.env);
  const bus = await connectTarget(target, { name, optionNames, connectTimeoutMs, isLocal });
  const user = await permittedUser(bus, prefix ?? defaultSubjectPrefix, target.user);
  const ports = { clock: realClock, random: realRandom, crypto, prefix };
  const administrator = signingSeedBeside(target.loginFrom);
  return createClient(bus, { ...ports, user: user ?? undefined, administrator });
}

/** Creates a client on an existing bus. Closing the client also closes the bus. */
export function createClient(bus: Bus, ports: ClientPorts): Client {
  checkPrefix(ports.prefix);
  checkUser(ports.user);
  return new Client(bus, ports);
}

/**
 * One connection to NATS, and the channels that were opened on it. `connect` returns it.
 *
 * Frameworks such as Next.js can load several copies of the library in one process. The copies can
 * share a client, and `instanceof` recognizes the errors and other objects of every copy.
 */
export class Client {
  readonly #bus: Bus;
  readonly #ports: ClientPorts;
  readonly #channelPorts: RequestPorts;
  readonly #ids: TransactionIds;
  readonly #closed = new AbortController();
  readonly #channels = new Map<string, ChannelClient>();
  /** The id that `createChannel` or `channelStatus` last returned for each name. */
  readonly #reportedIds = new Map<string, string>();
  #closing: Promise<void> | null = null;

  /**
   * Creates a client on an existing bus. Prefer `connect` or `createClient`, which validate their
   * options.
   */
  constructor(bus: Bus, ports: ClientPorts) {
    this.#bus = bus;
    this.#ports = ports;
    const { roaming: pool } = bus;
    const subjects = subjectsOf(ports.prefix, ports.user);
    const { clock, random, timeoutMs, localOrdererOf } = ports;
    const closed = this.#closed.signal;
    const search = pool && new ServerSearch({ ...ports, bus, pool, subjects, closed });
    const connection = new Connection(bus, clock, search);
    const budget = new RetryBudget(clock);
    const calls = new OpenCalls();
    const shared = { bus, connection, budget, calls, closed };
    this.#channelPorts = { ...shared, clock, random, timeoutMs, localOrdererOf };
    this.#ids = new TransactionIds(clock, random);
  }

  /** Whether the client is connected to a NATS server at this moment. */
  get connected(): boolean {
    return this.#bus.connected;
  }

  /**
   * Returns the client for a channel. Calls with the same arguments return the same
   * `ChannelClient`, so that their submissions are batched together. Pass `genesis` or `channelId`
   * to pin the ledger; otherwise the first reply is trusted. The client keeps every channel that
   * you open until you call `release`.
   *
   * Throws `CHANNEL_MISMATCH` if `genesis` belongs to a channel with another name. If the channel
   * is removed and created again, calls fail with `CHANNEL_MISMATCH`. Without a pin, later calls
   * then use the new ledger, where old ids are unused.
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
    const { verify = true, state = '' } = choice;
    const key = [name, channelId ?? '', verify, signer, state].join(' ');
    return getOrCreate(this.#channels, key, () => {
      const options = { ...this.#channelOptions(name, channelId, choice), author };
      return new ChannelClient(options, this.#channelPorts);
    });
  }

  /**
   * Releases the memory of a channel that the application no longer uses, such as a removed one.
   * The `ChannelClient` keeps working, but the next call of `channel` returns a new one, which knows
   * nothing about the ledger: neither its id nor the blocks that were verified.
   */
  release(channel: ChannelClient): void {
    if (!(channel instanceof ChannelClient)) {
      throw malformed('release takes a channel that client.channel returned.');
    }
    for (const [key, known] of this.#channels) if (known === channel) this.#channels.delete(key);
    if (this.#reportedIds.get(channel.name) === channel.channelId)
      this.#reportedIds.delete(channel.name);
  }

  /**
   * Returns a channel's height, leader and members. Unlike `ChannelClient.info`, it describes the
   * ledger that currently has this name, ignores pinned ids, and caches nothing.
   */
  info(name: string, options: ReadOptions = {}): Promise<InfoReply> {
    checkChannelName(name);
    const ports = portsForNewCall(this.#channelPorts);
    const reader = new ChannelReader(this.#channelOptions(name, null, {}), ports);
    return ports.calls.track(this.#readInfo(reader, options));
  }

  /** Invalid options reject the call, whereas an invalid name throws. */
  async #readInfo(reader: ChannelReader, options: ReadOptions): Promise<InfoReply> {
    checkOptions('info', options, readChecks);
    return reader.info(Deadline.forRead(this.#channelPorts, options));
  }

  /**
   * Creates a channel, and resolves once it is active on a majority of its voters. Requires an
   * administrator's login. The default timeout is 30 seconds.
   *
   * Repeated and concurrent calls with the same definition return the same channel. So does that
   * definition with the channel's current administrators, as after a key rotation. Rejects with
   * `CHANNEL_EXISTS` if the name belongs to another definition, and with `CHANNEL_REMOVED` if it
   * belonged to a removed channel.
   *
   * Always choose the same members for a name. Calls without a member in common can both fail, or
   * both succeed if they cannot reach each other's members.
   *
   * @example
   * const members = ['orderer1', 'orderer2', 'orderer3'];
   * const acme = client.channel('acme', await client.createChannel('acme', { members }));
   */
  async createChannel(name: string, options: CreateChannelOptions): Promise<CreatedChannel> {
    checkChannelName(name);
    const ports = this.#administrationPorts;
    const readSettings = (channelId: string, deadline: Deadline) =>
      readConfiguration(
        new ChannelReader(this.#channelOptions(name, channelId, {}), ports),
        deadline,
      );
    const created = await this.#channelPorts.calls.track(
      createChannel({ ...ports, readConfiguration: readSettings }, name, options),
    );
    this.#reportedIds.set(name, created.channelId);
    return created;
  }

  /**
   * Returns the sorted names of the channels that at least one running orderer serves. It needs no
   * administrator, but a login that is restricted to some channels gets `NOT_ALLOWED`.
   * The channels of an orderer that replies more than 750 ms after the others can be missing.
   */
  async listChannels(options: ReadOptions = {}): Promise<string[]> {
    checkOptions('listChannels', options, readChecks);
    const ports = this.#administrationPorts;
    return this.#channelPorts.calls.track(
      retryAttempts(ports, Deadline.perCall(ports, options), readChannelNames),
    );
  }

  /**
   * Returns a channel's health verdict, problems and members, as `cairn status` reports them.
   *
   * Rejects with `CHANNEL_REMOVED` if the channel was deleted and this client knows its id. The
   * verdict is `unknown` if all members are down, or if this client never learned a removed
   * channel's id.
   */
  async channelStatus(name: string, options: ReadOptions = {}): Promise<ChannelStatus> {
    checkChannelName(name);
    checkOptions('channelStatus', options, readChecks);
    const ports = this.#administrationPorts;
    const deadline = Deadline.perCall(ports, options);
    const ids = this.#knownIdsOf(name);
    const status = await this.#channelPorts.calls.track(
      retryAttempts(ports, deadline, (attempt) => readChannelStatus(attempt, name, ids, deadline)),
    );
    if (status.channelId !== null) this.#reportedIds.set(name, status.channelId);
    return status;
  }

  #knownIdsOf(name: string): string[] {
    const ids = new Set([this.#reportedIds.get(name), this.#ports.channelIdOf?.(name)]);
    for (const channel of this.#channels.values())
      if (channel.name === name) ids.add(channel.channelId);
    return [...ids].filter((id) => id != null);
  }

  get #administrationPorts() {
    const { crypto, administrator, prefix, user } = this.#ports;
    return {
      ...portsForNewCall(this.#channelPorts),
      crypto,
      administrator,
      subjects: subjectsOf(prefix, user),
    };
  }

  /**
   * Returns the number of open calls, and counters for monitoring. It sends no request.
   *
   * @example
   * const { queued, inFlight, shed } = client.stats();
   */
  stats(): ClientStats {
    const { calls, connection } = this.#channelPorts;
    const { count, queued, retries, conflicts, shed } = calls;
    // The pages that a history reads ahead can outlast its iteration.
    const inFlight = Math.max(0, count - queued);
    return { queued, inFlight, retries, conflicts, shed, reconnects: connection.reconnects };
  }

  /**
   * Shuts down gracefully: accepts no new calls, waits for the open calls to finish, and closes the
   * client. At the timeout, it acts like `close`. It does not wait for `follow` and its variants,
   * which never finish.
   *
   * New calls fail with the code or cause `CLIENT_CLOSED`. Loops over `submitMany`, `blocks` and
   * `history` count as open calls until they end or you call their `return` method, so first end
   * an endless input of `submitMany`. A light client does not count.
   *
   * @example
   * process.once('SIGTERM', () => client.drain({ timeoutMs: 20_000 }));
   */
  async drain(options: DrainOptions = {}): Promise<void> {
    checkOptions('drain', options, { timeoutMs: duration });
    const { calls, clock, closed } = this.#channelPorts;
    const message = 'The client is draining, and accepts no new calls. Connect again to continue.';
    calls.draining ??= AbortSignal.abort(cairnError('CLIENT_CLOSED', { message }));
    const expired = new AbortController();
    const timeoutMs = Deadline.perCall(this.#channelPorts, options).remainingMs();
    const timer = clock.after(timeoutMs, () => expired.abort());
    // An iteration that was just created, such as an awaited `submitMany`, has yet to begin.
    await new Promise<void>((resolve) => clock.soon(resolve));
    if (calls.count > 0) {
      await untilDoneOrAborted([closed, expired.signal], (done) => calls.onIdle(done));
    }
    timer.cancel();
    await this.close();
  }

  /**
   * Closes the connection. Open submissions end with their last known outcome, and streams end with
   * `CLIENT_CLOSED`. The process cannot exit on its own until the client is closed.
   */
  async close(): Promise<void> {
    const message = 'The client was closed. Connect again to continue.';
    this.#closed.abort(cairnError('CLIENT_CLOSED', { message }));
    this.#closing ??= this.#bus.close();
    await this.#closing;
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

  #channelIdOf(channel: string, { channelId, genesis }: ChannelChoice): string | null {
    if (genesis === undefined) return channelId ?? this.#ports.channelIdOf?.(channel) ?? null;
    const decoded = decodeGenesis(this.#ports.crypto, genesis);
    if (decoded instanceof LedgerError) {
      const message = `The genesis block given for ${channel} is invalid: ${decoded.message}.`;
      throw cairnError('VERIFICATION_FAILED', { channel, message });
    }
    const { channel: actual } = decoded.config;
    if (actual !== channel) {
      const message = `The genesis block given for ${channel} belongs to the channel ${actual}. Correct the name, or use the genesis block of ${channel}.`;
      throw cairnError('CHANNEL_MISMATCH', { channel, message });
    }
    const found = toHex(decoded.block.hash);
    if (channelId === undefined || channelId === found) return found;
    const message = `The genesis block given for ${channel} has the hash ${found}, which does not match the given channel id.`;
    throw cairnError('CHANNEL_MISMATCH', { channel, message });
  }
}

shareClass(Client, 'Client');

function requireArgument(holds: boolean, value: unknown, rule: string): void {
  if (!holds) throw malformed(`${JSON.stringify(value)} ${rule}`);
}

function checkPrefix(prefix: string | undefined): void {
  const rule = 'cannot be the first token of subjects: use letters, digits, - and _.';
  requireArgument(prefix === undefined || isSubjectPrefix(prefix), prefix, rule);
}

function checkUser(user: string | undefined): void {
  const rule = `is not a valid user name: ${NAME_RULE}.`;
  requireArgument(user === undefined || isName(user), user, rule);
}

function checkChannelName(name: string): void {
  const rule = `is not a valid channel name: ${NAME_RULE}.`;
  requireArgument(typeof name === 'string' && isName(name), name, rule);
}
