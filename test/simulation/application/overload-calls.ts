/** The kinds of call that the `overload` profile and the traffic generator make. */
import { CairnError, type ChannelClient, isReceipt, type ReadOptions } from '@cairn/client';
import { ONE_DEADLINE } from '@cairn/transport';

export const PAYLOAD = JSON.stringify({ eventId: 'event', note: '.'.repeat(900) });
/** Reads cycle through this many blocks, so that lookups cannot share most of their downloads. */
export const PREPARED_BLOCKS = 60;
export const PREPARED_KEY = 'account';

export interface Arrival {
  readonly channel: ChannelClient;
  /** Unique to the caller, and the same in its retries. */
  readonly id: string;
  /** A version of `PREPARED_KEY`, which is also the number of a block. */
  readonly version: number;
  readonly payload: string;
  readonly limits: ReadOptions;
}

export interface CallKind {
  readonly queue: 'reads' | 'submissions' | 'updates';
  /** The approximate traffic of one call in its busier direction. */
  readonly bytes: number;
  /** Set if distance alone limits the rate to a few hundred calls per second. */
  readonly isSerial?: true;
  /** Returns the id of the transaction that a write commits, if it is not the caller's id. */
  readonly writtenId?: (id: string) => string;
  readonly call: (arrival: Arrival) => Promise<unknown>;
}

const read = (bytes: number, call: CallKind['call']): CallKind => ({ queue: 'reads', bytes, call });
const preparedId = (version: number) => `${PREPARED_KEY}@${version}`;
const update = ({ channel, id, payload, limits }: Arrival, key: string) =>
  channel.update({ id, keys: [key], ...limits }, () => ({ payload, append: ['+1'] }));

/** Submits as the gateway's `/batches` route does. The last transaction has the caller's id. */
async function submitBatch({ channel, id, payload, limits }: Arrival): Promise<void> {
  const submissions = [
    { id: `${id}-first`, payload: 'first' },
    { id, payload },
  ];
  const options = { ...limits, ordered: true, [ONE_DEADLINE]: true };
  const { outcome } = (await channel.submitMany(submissions, options)).at(-1)!;
  if (!isReceipt(outcome)) throw new CairnError(outcome);
}

export const callKinds = {
  block: read(1_400, ({ channel, version, limits }) => channel.block(version, limits)),
  height: read(1_000, ({ channel, limits }) => channel.height(limits)),
  newest: read(1_800, ({ channel, limits }) => channel.key(PREPARED_KEY).newest(limits)),
  history: read(3_200, async ({ channel, limits }) => {
    for await (const _ of channel.key(PREPARED_KEY).history({ limit: 2, ...limits }));
  }),
  transaction: read(400, ({ channel, id, limits }) => channel.transaction(id, limits)),
  lookup: read(1_200, ({ channel, version, limits }) =>
    channel.lookup(preparedId(version), limits),
  ),
  prove: read(2_500, ({ channel, version, limits }) => channel.prove(preparedId(version), limits)),
  submit: {
    queue: 'submissions',
    bytes: 1_000,
    call: ({ channel, id, payload, limits }) => channel.submit(payload, { id, ...limits }),
  },
  append: {
    queue: 'submissions',
    bytes: 1_000,
    writtenId: (id) => `${id}@1`,
    call: ({ channel, id, payload, limits }) =>
      channel.key(id).append(payload, { after: 0, ...limits }),
  },
  submitAtomic: {
    queue: 'submissions',
    bytes: 1_100,
    isSerial: true,
    call: ({ channel, id, payload, limits }) => channel.submitAtomic([{ id, payload }], limits),
  },
  'update of one key': {
    queue: 'updates',
    bytes: 1_500,
    isSerial: true,
    call: (arrival) => update(arrival, 'shop'),
  },
  'update of separate keys': {
    queue: 'updates',
    bytes: 1_200,
    call: (arrival) => update(arrival, arrival.id),
  },
  'REST batch': { queue: 'submissions', bytes: 1_050, call: submitBatch },
} satisfies Record<string, CallKind>;

export type CallName = keyof typeof callKinds;
export const callNames = Object.keys(callKinds) as CallName[];
