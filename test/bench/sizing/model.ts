/**
 * A model of each process's CPU cost per transaction, and of the cores that a load needs.
 *
 *   microseconds per transaction = transaction + kibibyte * KiB + block / transactions per block
 */

/** Microseconds of user and system CPU time. */
export interface Coefficients {
  readonly transaction: number;
  readonly kibibyte: number;
  readonly block: number;
}

export interface Point {
  /** The payload size. */
  readonly sizeBytes: number;
  readonly transactionsInBlock: number;
}

type Row = readonly [number, number, number];

const rowOf = ({ sizeBytes, transactionsInBlock }: Point): Row => [
  1,
  sizeBytes / 1024,
  1 / transactionsInBlock,
];

const determinant = ([a, b, c]: readonly [Row, Row, Row]): number =>
  a[0] * (b[1] * c[2] - b[2] * c[1]) -
  a[1] * (b[0] * c[2] - b[2] * c[0]) +
  a[2] * (b[0] * c[1] - b[1] * c[0]);

/** Solves for the coefficients from three linearly independent points, by Cramer's rule. */
export function coefficientsFrom(
  points: readonly [Point, Point, Point],
  microseconds: Row,
): Coefficients {
  const rows = points.map(rowOf) as unknown as readonly [Row, Row, Row];
  const whole = determinant(rows);
  const solution = [0, 1, 2].map((column) => {
    const replaced = rows.map((row, at) => row.toSpliced(column, 1, microseconds[at]!));
    return determinant(replaced as unknown as readonly [Row, Row, Row]) / whole;
  });
  const [transaction = 0, kibibyte = 0, block = 0] = solution;
  return { transaction, kibibyte, block };
}

export function predict({ transaction, kibibyte, block }: Coefficients, point: Point): number {
  const [, kib, blocks] = rowOf(point);
  return transaction + kibibyte * kib + block * blocks;
}

/** Returns how many transactions of this size fill a block with the default limits. */
export const fullBlockOf = (sizeBytes: number): number =>
  Math.max(1, Math.min(2_000, Math.floor((512 * 1024) / (sizeBytes + OVERHEAD_BYTES))));

/** The length, version, flags and a 36-character id. */
const OVERHEAD_BYTES = 44;

/** Microseconds of CPU time for all three orderers together, and for the broker. */
export interface Shares {
  readonly orderers: number;
  readonly broker: number;
}

export interface Costs {
  readonly leader: Coefficients;
  /** The cost for one follower. */
  readonly follower: Coefficients;
  readonly broker: Coefficients;
  /**
   * The cost of a block when many channels are busy. A block costs less with only one busy channel,
   * because that channel's consecutive blocks share messages and writes.
   */
  readonly blockAmongMany: Shares;
  /** The microseconds per second that an idle channel costs one orderer. */
  readonly idleChannel: number;
}

export interface Load {
  /** The total for all channels. */
  readonly transactionsPerSecond: number;
  readonly channels: number;
  readonly sizeBytes: number;
  readonly replicas: number;
  /**
   * The interval between a channel's blocks. A longer interval spreads a block's cost over more
   * transactions.
   */
  readonly blocksEveryMs: number;
}

type Roles = Pick<Costs, 'leader' | 'follower' | 'broker'>;

/** Returns a transaction's cost, excluding its share of the block. */
function transactionCosts({ leader, follower, broker }: Roles, sizeBytes: number): Shares {
  const alone = { sizeBytes, transactionsInBlock: Number.POSITIVE_INFINITY };
  return {
    orderers: predict(leader, alone) + 2 * predict(follower, alone),
    broker: predict(broker, alone),
  };
}

/** Derives the cost of a block among many channels from the measured cost per transaction. */
export function blockAmongMany(roles: Roles, point: Point, measured: Shares): Shares {
  const transaction = transactionCosts(roles, point.sizeBytes);
  return {
    orderers: (measured.orderers - transaction.orderers) * point.transactionsInBlock,
    broker: (measured.broker - transaction.broker) * point.transactionsInBlock,
  };
}

export function predictAmongMany(costs: Omit<Costs, 'idleChannel'>, point: Point): Shares {
  const transaction = transactionCosts(costs, point.sizeBytes);
  const { orderers, broker } = costs.blockAmongMany;
  return {
    orderers: transaction.orderers + orderers / point.transactionsInBlock,
    broker: transaction.broker + broker / point.transactionsInBlock,
  };
}

/** Returns the number of fully used cores. Provision 50% more. */
export function coresFor(costs: Costs, load: Load) {
  const { transactionsPerSecond, channels, sizeBytes, replicas, blocksEveryMs } = load;
  const full = { sizeBytes, transactionsInBlock: fullBlockOf(sizeBytes) };
  const waiting = ((transactionsPerSecond / channels) * blocksEveryMs) / 1000;
  const transactionsInBlock = Math.max(1, Math.min(full.transactionsInBlock, waiting));
  const { orderers, broker } = predictAmongMany(costs, { sizeBytes, transactionsInBlock });
  const cores = (microseconds: number): number =>
    (transactionsPerSecond * microseconds * replicas) / 3 / 1e6;
  const idle = (channels * replicas * costs.idleChannel) / 1e6;
  return {
    transactionsInBlock,
    orderers: cores(orderers) + idle,
    brokers: cores(broker),
    /** At this rate, the leader uses one full core and blocks are full. */
    channelMax: 1e6 / predict(costs.leader, full),
  };
}
