/**
 * Tracks whether a long-running command is working, or why it is waiting. The command's log, probe
 * and metrics all read this state.
 *
 * Each source, such as the NATS connection, a stream or a database, has at most one problem. The
 * command is waiting from the moment that a problem is logged until every source has cleared.
 *
 * Invariant: a wait logs each cause once, and its end once. A brief outage is no wait at all.
 */
import { type Cancellable, type Clock, realClock } from '@cairn/platform';
import type { Bus, CairnError } from '@cairn/transport';
import { describeFailure } from './errors.ts';

export interface Problem {
  readonly code: string;
  readonly message: string;
}

export interface WaitLog {
  waiting(problem: Problem): void;
  resumed(): void;
}

/** A `ChannelClient`, or another way to ask for a channel's leader. */
export interface LeaderSource {
  readonly name: string;
  info(options: { readonly signal: AbortSignal }): Promise<{ readonly leader: string | null }>;
}

interface Entry extends Problem {
  /** True if the problem concerns NATS or the orderers, and may be over within seconds. */
  readonly isOutage: boolean;
}

/** Longer than a leader change or a restart of NATS, including the reconnection of the orderers. */
export const OUTAGE_GRACE_MS = 5_000;
const LEADER_CHECK_INTERVAL_MS = 5_000;
/** A problem is checked this often, so that a brief one clears within the grace period. */
export const RECHECK_INTERVAL_MS = 1_000;

/** These codes add nothing to a cause that is already known. */
const VAGUE_CODES: readonly string[] = ['NO_ANSWER', 'OUTCOME_UNKNOWN', 'STOPPING'];
const OUTAGE_CODES: readonly string[] = [...VAGUE_CODES, 'DISCONNECTED', 'NO_LEADER'];

const CONNECTION = 'connection';

export class WaitState {
  readonly #log: WaitLog;
  readonly #clock: Pick<Clock, 'after'>;
  readonly #closed = new AbortController();
  /** By source, in the order of their latest reports. */
  readonly #entries = new Map<string, Entry>();
  /** The codes that this wait has logged. Empty while the command is working. */
  readonly #logged = new Set<string>();
  readonly #rechecks = new Map<string, Cancellable>();
  #grace: Cancellable | null = null;

  constructor(log: WaitLog, clock: Pick<Clock, 'after'> = realClock) {
    this.#log = log;
    this.#clock = clock;
  }

  /** The reason why the command is waiting, or null while it is working. */
  get problem(): Problem | null {
    if (this.#logged.size === 0) return null;
    const own = [...this.#entries.values()].findLast(({ isOutage }) => !isOutage);
    const { code, message } = own ?? this.#outage!;
    return { code, message };
  }

  /** Records the latest result of a source: its failure, or null after a success. */
  report(source: string, failure: Error | Problem | null): void {
    const problem = failure && problemOf(failure);
    this.#set(source, problem && { ...problem, isOutage: OUTAGE_CODES.includes(problem.code) });
  }

  /** Returns the `onConnectionChange` option for a stream. */
  listenerFor(source: string): (connected: boolean, reason: CairnError | null) => void {
    // The orderer's own message tells a client how to resume, which the stream does by itself.
    return (_, reason) =>
      this.#setOutage(source, reason?.code === 'NO_LEADER' ? noLeader('The channel') : reason);
  }

  /** Watches the connection until `close`, which also covers a command that is idle or busy. */
  watchConnection(
    bus: Pick<Bus, 'onConnectionChange' | 'connected' | 'problem' | 'isLoginRejected'>,
  ): void {
    const check = (): void => {
      this.#rechecks.get(CONNECTION)?.cancel();
      if (bus.connected) return this.#set(CONNECTION, null);
      const code = bus.isLoginRejected === true ? 'NOT_AUTHENTICATED' : 'DISCONNECTED';
      const message = `There is no connection to NATS. ${bus.problem ?? 'Check the server.'}`;
      this.#setOutage(CONNECTION, { code, message });
      // The bus has no event for a failed reconnection, which can change the reason.
      this.#recheck(CONNECTION, RECHECK_INTERVAL_MS, check);
    };
    bus.onConnectionChange(check);
    check();
  }

  /**
   * Polls a channel until `close`. A command without a stream needs this, because its reads succeed
   * on a member that has no leader, and that member may lack the newest blocks.
   */
  watchLeader(channel: LeaderSource, intervalMs = LEADER_CHECK_INTERVAL_MS): void {
    const check = async (): Promise<void> => {
      const hasLeader = (await this.checkLeader(channel)) === null;
      this.#recheck('leader', hasLeader ? intervalMs : RECHECK_INTERVAL_MS, check);
    };
    void check();
  }

  /** Records whether a channel has a leader. Returns the failure, or null. */
  async checkLeader(channel: LeaderSource): Promise<Error | Problem | null> {
    const failure = await channel.info({ signal: this.#closed.signal }).then(
      ({ leader }) => (leader === null ? noLeader(`Channel ${channel.name}`) : null),
      (error: Error) => error,
    );
    this.#setOutage('leader', failure);
    return failure;
  }

  /** Stops watching and logging. */
  close(): void {
    this.#closed.abort();
    for (const timer of [this.#grace, ...this.#rechecks.values()]) timer?.cancel();
  }

  /** The outage that best explains the others. Without a connection, every other source fails too. */
  get #outage(): Entry | undefined {
    const outages = [...this.#entries.values()].filter(({ isOutage }) => isOutage);
    const specific = outages.findLast(({ code }) => !VAGUE_CODES.includes(code));
    return this.#entries.get(CONNECTION) ?? specific ?? outages.at(-1);
  }

  get #unloggedOutage(): Entry | null {
    const outage = this.#outage;
    if (outage === undefined || this.#logged.has(outage.code)) return null;
    const isExplained = [...this.#logged].some((code) => OUTAGE_CODES.includes(code));
    return isExplained && VAGUE_CODES.includes(outage.code) ? null : outage;
  }

  #setOutage(source: string, failure: Error | Problem | null): void {
    this.#set(source, failure && { ...problemOf(failure), isOutage: true });
  }

  #set(source: string, entry: Entry | null): void {
    if (this.#closed.signal.aborted) return;
    this.#entries.delete(source);
    if (entry !== null) this.#entries.set(source, entry);
    if (entry?.isOutage === false) this.#logOnce(entry);
    if (this.#unloggedOutage === null) {
      this.#grace?.cancel();
      this.#grace = null;
    } else this.#grace ??= this.#clock.after(OUTAGE_GRACE_MS, () => this.#endGrace());
    if (this.#entries.size > 0 || this.#logged.size === 0) return;
    this.#logged.clear();
    this.#log.resumed();
  }

  #endGrace(): void {
    this.#grace = null;
    const outage = this.#unloggedOutage;
    if (outage !== null) this.#logOnce(outage);
  }

  #logOnce({ code, message }: Problem): void {
    if (this.#logged.has(code)) return;
    this.#logged.add(code);
    this.#log.waiting({ code, message });
  }

  #recheck(source: string, delayMs: number, check: () => unknown): void {
    if (this.#closed.signal.aborted) return;
    this.#rechecks.set(source, this.#clock.after(delayMs, check));
  }
}

const noLeader = (subject: string): Problem => ({
  code: 'NO_LEADER',
  message: `${subject} has no reachable leader, so only stored blocks can be read. See "cairn status".`,
});

function problemOf(failure: Error | Problem): Problem {
  const { code, message } = failure instanceof Error ? describeFailure(failure) : failure;
  return { code, message };
}

/** Logs waits as structured lines, in the way that orderers and servers do. */
export function structuredWaitLog(
  log: Record<'info' | 'warn', (fields: Record<string, unknown>, message: string) => void>,
  fields: Record<string, unknown> = {},
): WaitLog {
  return {
    waiting: ({ code, message }) => log.warn({ ...fields, code }, `${message} Retrying.`),
    resumed: () => log.info(fields, 'Resumed'),
  };
}
