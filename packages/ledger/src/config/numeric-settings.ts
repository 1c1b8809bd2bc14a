/**
 * The numeric settings of a channel. The strict reader, the defaults, the schema of channel
 * definitions and `cairn channel config set` are all derived from one table.
 */
import { integer, object, optional, type Read, withCheck, wrongField } from '../encoding/fields.ts';
import { BLOCK_BYTES_MAX, TRANSACTION_BYTES_MIN, TRANSACTIONS_MAX } from '../limits.ts';

/** The limits of a block, as described in `docs/reference/configuration.md#channel-definition`. */
export interface BatchConfig {
  readonly maxTransactions: number;
  /** The maximum size of a block's body, unless a single transaction is larger. */
  readonly preferredBytes: number;
  readonly maxTransactionBytes: number;
  readonly timeoutMs: number;
}

/**
 * The timing of elections, as described in `docs/reference/configuration.md#channel-definition`.
 */
export interface RaftConfig {
  readonly tickMs: number;
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
}

export interface NumericSetting {
  readonly min: number;
  readonly max: number;
  /**
   * The default value, omitted for an optional setting. Settings added in later releases must be
   * optional, because existing config blocks do not contain them.
   */
  readonly byDefault?: number;
  readonly description: string;
}

/** Requires a row for each field, with a default if and only if the field is required. */
type Rows<Section> = {
  readonly [Key in keyof Section]-?: NumericSetting &
    (undefined extends Section[Key] ? { byDefault?: never } : { byDefault: number });
};

export type NumericSection = Readonly<Record<string, NumericSetting>>;

/** The longest delay that a Node or browser timer supports. */
const TIMER_MS_MAX = 2 ** 31 - 1;

/** With a shorter tick, a busy process would miss ticks between event loop iterations. */
const TICK_MS_MIN = 10;
const TICK_MS_MAX = 5_000;
/** With a shorter timeout, one slow write triggers an election and elections never settle. */
const ELECTION_MS_MIN = 100;
/**
 * The maximum election timeout. A hung leader blocks the channel for one election timeout, and
 * administrators cannot lower the timeout until a new leader is elected.
 */
const ELECTION_MS_MAX = 60_000;
const TICKS_MAX = ELECTION_MS_MAX / TICK_MS_MIN;

export const numericSettings: {
  readonly batch: Rows<BatchConfig>;
  readonly raft: Rows<RaftConfig>;
} = {
  batch: {
    maxTransactions: {
      min: 1,
      max: TRANSACTIONS_MAX,
      byDefault: 2_000,
      description: 'Maximum number of transactions in a block, up to 5000.',
    },
    preferredBytes: {
      min: 1,
      max: BLOCK_BYTES_MAX,
      byDefault: 512 * 1024,
      description: 'A block is cut before its transactions exceed this size.',
    },
    maxTransactionBytes: {
      min: TRANSACTION_BYTES_MIN,
      max: BLOCK_BYTES_MAX,
      byDefault: 256 * 1024,
      description: 'Maximum size of an encoded transaction. Larger transactions are rejected.',
    },
    timeoutMs: {
      min: 1,
      max: TIMER_MS_MAX,
      byDefault: 100,
      description: 'Longest time that a transaction waits while other blocks are in flight.',
    },
  },
  raft: {
    heartbeatTicks: {
      min: 1,
      max: TICKS_MAX - 1,
      byDefault: 2,
      description: 'Ticks between heartbeats from the leader.',
    },
    tickMs: {
      min: TICK_MS_MIN,
      max: TICK_MS_MAX,
      byDefault: 100,
      description:
        'Duration of a tick, from 10 to 5000. The other two settings are measured in ticks.',
    },
    electionTicks: {
      min: 2,
      max: TICKS_MAX,
      byDefault: 10,
      description:
        'Ticks without a message from the leader before an election starts. The total must be between 100 ms and 60 s.',
    },
  },
};

function defaultsOf<Section>(rows: Rows<Section> & NumericSection): Section {
  const defaults = Object.entries<NumericSetting>(rows).map(([name, row]) => [name, row.byDefault]);
  return Object.fromEntries(defaults.filter(([, value]) => value !== undefined)) as Section;
}

function readerOf<Section extends object>(rows: Rows<Section> & NumericSection): Read<Section> {
  const readers = Object.entries<NumericSetting>(rows).map(([name, { min, max, byDefault }]) => {
    const read = integer(min, max);
    return [name, byDefault === undefined ? optional(read) : read];
  });
  return object<Section>(Object.fromEntries(readers));
}

export const defaultBatch = defaultsOf<BatchConfig>(numericSettings.batch);
export const defaultRaft = defaultsOf<RaftConfig>(numericSettings.raft);

export const readBatch = readerOf<BatchConfig>(numericSettings.batch);
export const readRaft = withCheck(readerOf<RaftConfig>(numericSettings.raft), checkRaft);

function checkRaft({ tickMs, electionTicks, heartbeatTicks }: RaftConfig): void {
  if (electionTicks <= heartbeatTicks) {
    throw wrongField(
      'electionTicks must be greater than heartbeatTicks, so that a heartbeat can arrive before the election timeout',
    );
  }
  const electionMs = tickMs * electionTicks;
  if (electionMs >= ELECTION_MS_MIN && electionMs <= ELECTION_MS_MAX) return;
  const range = `from ${ELECTION_MS_MIN} to ${ELECTION_MS_MAX} ms`;
  throw wrongField(
    `the election timeout, tickMs times electionTicks, must be ${range}, not ${electionMs} ms`,
  );
}
