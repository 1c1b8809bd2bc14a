/** The operations that write. A unique payload identifies each attempt in the ledger. */
import { deepStrictEqual, ok } from 'node:assert';
import { CairnError, isReceipt, type Receipt } from '@cairn/client';
import { versionId } from '@cairn/ledger';
import { cairnError } from '@cairn/transport';
import { decode } from './ledger-model.ts';
import {
  ALL_LIMITS,
  type Call,
  CERTIFICATION_MS,
  concurrently,
  EXCHANGE_BYTES,
  hasCode,
  type Operation,
  pickRecent,
} from './operation.ts';
import { expectProof, readNewest } from './reads.ts';
import {
  COMMIT,
  LEADER_READ,
  LINEARIZABLE_READ,
  LOOKUP,
  PROOF,
  READ,
  SUBMISSION,
  VERIFICATION,
  VERIFIED_READ,
} from './round-trips.ts';

/** Two such transactions fill a block. */
export const LARGE_BYTES = 250_000;
const BUSY_ROUNDS = 8;
/** The library's documented default. */
const TIMEOUT_MS_DEFAULT = 10_000;
/** A read window that starts at 64 and doubles takes this many rounds for 1,000 keys. */
const MANY_KEYS_ROUNDS = 5;

const UPDATE = VERIFIED_READ + COMMIT;
/** The client already has a checkpoint, so verifying the keys takes only a tile. */
const REPEATED_ATTEMPT = LINEARIZABLE_READ + READ + COMMIT;
/** The first attempt loses, the second reserves the key, and the third wins. */
const CONTENDED_UPDATE = UPDATE + 2 * REPEATED_ATTEMPT;

function expectReceipt(call: Call, receipt: Receipt, id: string, payload: string): void {
  call.history.acknowledge(receipt);
  call.cost.bytes += payload.length;
  call.application.committedIds.add(id);
  call.expect((ledger) => {
    deepStrictEqual(receipt.id, id);
    ledger.checkReceipt(receipt, payload);
  });
}

/** After any other error, the transaction must never be committed. */
const mayCommit = (error: unknown): boolean =>
  !(error instanceof CairnError) || hasCode(error, 'OUTCOME_UNKNOWN');

function expectFailure(call: Call, error: unknown, id: string, payload: string): void {
  if (mayCommit(error)) return;
  call.expect((ledger) => ok(ledger.payloadOf(id) !== payload, `${id} is committed: ${error}`));
}

async function submitNew(call: Call, bytes: number, certified = false): Promise<void> {
  const id = call.history.createId('payment');
  const payload = id.padEnd(bytes, '.');
  const receipt = await call.channel
    .submit(payload, { id, certified, ...call.limits })
    .catch((error) => {
      expectFailure(call, error, id, payload);
      if (mayCommit(error)) call.history.submissions.push({ id, payload });
      throw error;
    });
  if (bytes < LARGE_BYTES) call.history.submissions.push({ id, payload });
  expectReceipt(call, receipt, id, payload);
  const { proof = '', unproved } = receipt;
  if (unproved !== undefined) throw cairnError(unproved.code, { message: unproved.message });
  if (certified) expectProof(call, id, proof);
}

async function resubmit(call: Call): Promise<void> {
  const { channel, history, rng, limits } = call;
  const { id, payload: original } = pickRecent(rng, history.submissions);
  const payload = rng.happens(0.7) ? original : history.createId('other');
  // After a lost reply, a client cannot tell its own first attempt from another client's submission.
  const isKnown = call.application.committedIds.has(id);
  try {
    const receipt = await channel.submit(payload, { id, ...limits });
    expectReceipt(call, receipt, id, payload);
    call.expect((ledger, heightMin) => {
      if (isKnown && ledger.has(id, heightMin)) ok(receipt.duplicate, `${id} is a duplicate`);
    });
  } catch (error) {
    if (!hasCode(error, 'ID_CONFLICT')) throw error;
    call.expect((ledger) => ok((ledger.payloadOf(id) ?? payload) !== payload, 'a false conflict'));
  }
}

async function submitMany(call: Call): Promise<void> {
  const { channel, history, rng, limits } = call;
  const ordered = rng.happens(0.5);
  const ids = Array.from({ length: rng.between(2, 12) }, () => history.createId('row'));
  const rows = ids.map((id) => ({ id, payload: id }));
  const results = await channel.submitMany(rows, { ordered, timeoutMs: limits.timeoutMs });
  call.expect((ledger) => {
    deepStrictEqual(
      Array.from(results, ({ id }) => id),
      ids,
    );
    const committed = [...ledger.positions.keys()].filter((id) => ids.includes(id));
    if (ordered) deepStrictEqual(committed, ids.slice(0, committed.length));
  });
  let failure: CairnError | undefined;
  for (const [at, { outcome }] of results.entries()) {
    const { id, payload } = rows[at]!;
    if (isReceipt(outcome)) expectReceipt(call.step(), outcome, id, payload);
    else {
      failure ??= new CairnError(outcome);
      expectFailure(call, new CairnError(outcome), id, payload);
    }
  }
  if (failure !== undefined) throw failure;
}

/** Appends to a key, alone or in an atomic batch, and sometimes after an outdated version. */
async function append(call: Call, isAtomic: boolean): Promise<void> {
  const { application, channel, history, rng, limits } = call;
  const key = rng.pick(application.keys);
  const after = Math.max(0, (await readNewest(call.step(), key)) - (rng.happens(0.2) ? 1 : 0));
  const [id, next] = [history.createId('event'), versionId(key, after + 1)];
  const payload = JSON.stringify({ eventId: id });
  const ids = isAtomic ? [next, id] : [next];
  call.expect((ledger) => ledger.checkAtomic(ids, payload));
  try {
    const receipts = isAtomic
      ? await channel.submitAtomic(
          [
            { key, after, payload },
            { id, payload },
          ],
          limits,
        )
      : [await channel.key(key).append(payload, { after, ...limits })];
    for (const [at, each] of ids.entries()) expectReceipt(call, receipts[at]!, each, payload);
  } catch (error) {
    expectFailure(call, error, next, payload);
    if (!hasCode(error, isAtomic ? 'BATCH_CONFLICT' : 'VERSION_CONFLICT')) throw error;
    call.expect((ledger) => {
      if (after > 0 && !ledger.has(versionId(key, after))) return;
      ok(ledger.has(next), `a false conflict on ${next}`);
      call.cost.blocks.push(ledger.positions.get(next)!.block);
    });
  }
}

/** Whichever decision is committed must rest on the newest versions, even if the call fails. */
async function update(call: Call, keys: readonly string[], id = call.history.createId('update')) {
  const isRejection = call.rng.happens(0.1);
  call.cost.bytes += keys.length * EXCHANGE_BYTES;
  const receipt = await call.channel.update({ id, keys, ...call.limits }, (newest) => {
    const payload = call.history.createId('decision');
    call.expect((ledger, heightMin) => {
      const written = keys.map((key, at) => versionId(key, (newest[at]?.version ?? 0) + 1));
      ledger.checkAtomic(isRejection ? [id] : [id, ...written], payload);
      if (ledger.payloadOf(id) !== payload) return;
      for (const [at, key] of keys.entries()) {
        const { version = 0, payload: read } = newest[at] ?? {};
        ledger.checkNewest(key, version, heightMin);
        deepStrictEqual(read && decode(read), ledger.payloadOf(versionId(key, version)));
      }
    });
    return { payload, append: isRejection ? [] : keys.map(() => payload) };
  });
  if (receipt.duplicate) call.cost.blocks.push(receipt.block);
  expectReceipt(call, receipt, id, decode(receipt.payload));
}

/** Raises the timeout of an update only if the default would end the update within its bound. */
function withTimeoutFor(call: Call, roundTrips: number): Call {
  const timeoutMs = call.boundMsOf(roundTrips);
  return timeoutMs > TIMEOUT_MS_DEFAULT ? { ...call, limits: { timeoutMs, ...call.limits } } : call;
}

/** The rival is nearer to the leader, and updates the key without a pause. */
async function updateAgainstRival(call: Call): Promise<void> {
  const keys = [call.history.createId('contended')];
  const rival = {
    channel: call.rival.channel,
    cost: { blocks: [], bytes: 0, roundTrips: 0, waitMs: 0 },
  };
  let isDone = false;
  await concurrently(2, async (at) => {
    try {
      if (at === 1) await update(withTimeoutFor(call, CONTENDED_UPDATE), keys);
      else while (!isDone) await update({ ...call.step(), ...rival }, keys);
    } finally {
      isDone = true;
    }
  });
}

async function configure(call: Call): Promise<void> {
  const { channel, limits, rng } = call;
  const { config, settledBy } = await channel.configuration(limits);
  const maxTransactions = 2_000 + ((config.batch.maxTransactions + rng.between(1, 999)) % 1_000);
  const settings = { ...config, batch: { ...config.batch, maxTransactions } };
  try {
    const receipt = (await channel.configure(settings, { settledBy, ...limits }))!;
    call.expect((ledger) => {
      ledger.checkPlace({ number: receipt.block, hash: receipt.blockHash });
      deepStrictEqual(ledger.configIn(receipt.block).batch, settings.batch);
    });
  } catch (error) {
    // Other applications and the fault plan change the settings too.
    if (!hasCode(error, 'CONFIG_STALE')) throw error;
  }
}

export const submit: Operation = {
  name: 'submit',
  weight: 2,
  roundTrips: SUBMISSION,
  obeys: ALL_LIMITS,
  run: (call) => submitNew(call, call.rng.below(300)),
};

export const fillBlock: Operation = {
  name: 'submit of a full block',
  roundTrips: SUBMISSION,
  obeys: ALL_LIMITS,
  run: (call) => concurrently(2, () => submitNew(call, LARGE_BYTES)),
};

export const updateManyKeys: Operation = {
  name: 'update of 1,000 keys',
  roundTrips: MANY_KEYS_ROUNDS * LINEARIZABLE_READ + SUBMISSION,
  obeys: ALL_LIMITS,
  run: (call) =>
    update(
      call,
      Array.from({ length: 1_000 }, () => call.history.createId('key')),
    ),
};

export const contendedUpdate: Operation = {
  name: 'update against a rival',
  weight: 0.5,
  roundTrips: CONTENDED_UPDATE,
  obeys: ['signal'],
  run: updateAgainstRival,
};

export const writes: readonly Operation[] = [
  submit,
  { name: 'submit of a used id', roundTrips: SUBMISSION, obeys: ALL_LIMITS, run: resubmit },
  {
    name: 'certified submit',
    roundTrips: SUBMISSION + PROOF,
    obeys: ALL_LIMITS,
    run(call) {
      call.cost.waitMs += CERTIFICATION_MS;
      return submitNew(call, 0, true);
    },
  },
  { name: 'submitMany', roundTrips: SUBMISSION, obeys: [], run: submitMany },
  {
    name: 'append',
    roundTrips: VERIFIED_READ + COMMIT + LOOKUP,
    obeys: ['signal'],
    run: (call) => append(call, false),
  },
  {
    name: 'submitAtomic',
    roundTrips: VERIFIED_READ + COMMIT,
    obeys: ['signal'],
    run: (call) => append(call, true),
  },
  {
    name: 'update',
    weight: 2,
    roundTrips: UPDATE,
    obeys: ALL_LIMITS,
    run: (call) => update(call, call.application.keys.slice(call.rng.below(2))),
  },
  {
    name: 'update of a used id',
    roundTrips: UPDATE + LOOKUP,
    obeys: ALL_LIMITS,
    run: (call) =>
      update(call, call.application.keys, pickRecent(call.rng, call.history.submissions).id),
  },
  {
    name: 'updates of a busy key',
    weight: 0.3,
    roundTrips: UPDATE + BUSY_ROUNDS * REPEATED_ATTEMPT,
    obeys: ['signal'],
    run: (call) =>
      concurrently(4, async () => {
        const keys = [call.application.keys[0]!, call.history.createId('customer')];
        for (let round = 0; round < BUSY_ROUNDS; round++) {
          await update(withTimeoutFor(call.step(), UPDATE + REPEATED_ATTEMPT), keys);
        }
      }),
  },

  {
    name: 'configure',
    weight: 0.3,
    roundTrips: LEADER_READ + READ + VERIFICATION + COMMIT,
    obeys: ['signal'],
    run: configure,
  },
];
