import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { utf8 } from '@cairn/ledger';
import { readCompleteLines } from '@cairn/test/support/complete-lines';
import { batchFrame, transactionBytes } from '@cairn/test/support/plain-nats';
import { until } from '@cairn/test/support/until';
import { type Bus, connectNatsBus } from '@cairn/transport';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { RunningCluster } from '../support/running-cluster.ts';

const names = ['orderer1', 'orderer2', 'orderer3'];
let cluster: RunningCluster;
let bus: Bus;
let made = 0;

beforeAll(async () => {
  cluster = await RunningCluster.start({ orderers: 3, channels: { mychannel: names } });
  const none = { kind: 'none' } as const;
  bus = await connectNatsBus({ servers: [cluster.nats.url], credentials: none, name: 'test' });
});
afterAll(async () => {
  await bus?.close();
  await cluster?.end();
});

/** Creates a new, unique trace. */
function newTrace(flags = '01') {
  made += 1;
  const id = `${made}`.padStart(32, 'a');
  return { id, header: `00-${id}-00f067aa0ba902b7-${flags}` };
}

interface Line {
  readonly level: number;
  readonly msg: string;
  readonly trace_id?: string;
  readonly [field: string]: unknown;
}

const linesAt = (name: string, traceId: string): Line[] =>
  readCompleteLines(cluster.logFile(name))
    .filter((line) => line.includes(traceId))
    .map((line) => JSON.parse(line) as Line);

const tracedAt = (name: string, id: string, text: string) =>
  linesAt(name, id).some(({ msg }) => msg.includes(text));

interface Reply {
  readonly status: number;
  readonly block: number;
  readonly leader: string;
}

/** Returns the first line of the reply. */
function query(
  subject: string,
  payload: Uint8Array = new Uint8Array(0),
  traceparent?: string,
): Promise<Reply> {
  const headers = traceparent === undefined ? {} : { traceparent };
  return new Promise((resolve, reject) => {
    bus.request(subject, payload, { timeoutMs: 15_000, headers }, (outcome) => {
      if (outcome.kind !== 'reply') return reject(new Error(`${subject}: ${outcome.kind}`));
      const [line = ''] = Buffer.from(outcome.message.payload).toString('utf8').split('\n');
      resolve(JSON.parse(line) as Reply);
    });
    bus.flush();
  });
}

/** On a busy machine, there may be no leader for a while. */
async function leader(): Promise<string> {
  let name: string | null = null;
  await until('a leader is elected', async () => {
    name = (await query('cairn.mychannel.info')).leader;
    return name !== null;
  });
  return name!;
}

const submit = (payload: string, header: string) =>
  query('cairn.mychannel.submit', utf8(payload), header);

describe("a submission's trace", () => {
  test('is in the log of the leader that replied, and of every member that has the block', async () => {
    const { id, header } = newTrace();
    const leading = await leader();
    const { block } = await submit('traced', header);
    for (const name of names)
      await until('the span is logged', () => tracedAt(name, id, `[${block}]`));
    const [received, replied] = linesAt(leading, id);
    expect(received).toMatchObject({
      level: 30,
      channel: 'mychannel',
      node: leading,
      trace_id: id,
      span_id: '00f067aa0ba902b7',
      trace_flags: '01',
    });
    expect(replied).toMatchObject({ committed: 1, refused: [], blocks: [block] });
    expect(replied?.tookMs).toEqual(expect.any(Number));
    for (const name of names.filter((each) => each !== leading)) {
      const [line, ...more] = linesAt(name, id);
      expect(line).toMatchObject({ level: 30, block, trace_id: id });
      expect(line?.msg).toBe(`Block [${block}] contains a traced transaction`);
      expect(more).toEqual([]);
    }
  });

  test('is propagated from the REST API of any orderer', async () => {
    const { id, header } = newTrace();
    const leading = await leader();
    const other = names.find((name) => name !== leading)!;
    const url = `${cluster.door(other)}/v1/channels/mychannel/transactions`;
    const init = { method: 'POST', body: 'x', headers: { TraceParent: header } };
    expect((await fetch(url, init)).status).toBe(200);
    await until('the span is logged', () => tracedAt(other, id, 'REST API: relayed'));
    await until('the span is logged', () => tracedAt(leading, id, 'Answered'));
    await until('the span is logged', () => tracedAt(other, id, 'contains'));
  });

  test('is logged with the rejection by a follower that was addressed directly', async () => {
    const { id, header } = newTrace();
    const leading = await leader();
    const other = names.find((name) => name !== leading)!;
    await query(`cairn.mychannel.submit.${other}`, utf8('x'), header);
    await until('the span is logged', () => tracedAt(other, id, 'rejected with NOT_LEADER'));
    expect(linesAt(leading, id)).toEqual([]);
  });

  test('is logged as one line for all the transactions of a batch', async () => {
    const { id, header } = newTrace();
    const frame = batchFrame([
      transactionBytes('traced-1', 'a'),
      transactionBytes('config-9', 'b'),
      transactionBytes('traced-2', 'c'),
    ]);
    await query('cairn.mychannel.batch', frame, header);
    const leading = await leader();
    await until('the span is logged', () => tracedAt(leading, id, 'Answered'));
    expect(linesAt(leading, id)[1]).toMatchObject({ committed: 2, refused: ['RESERVED_ID'] });
  });

  test('that is not sampled is logged at debug level, and is not forwarded', async () => {
    const { id, header } = newTrace('00');
    const leading = await leader();
    await submit('quiet', header);
    const put = (level: string) =>
      fetch(`${cluster.operations(leading)}/loglevel`, {
        method: 'PUT',
        body: JSON.stringify({ level }),
      });
    await put('debug');
    await submit('loud', header);
    await until('the span is logged', () => tracedAt(leading, id, 'Answered'));
    await put('info');
    expect(linesAt(leading, id).map(({ level }) => level)).toEqual([20, 20]);
    await sleep(100);
    const others = names.filter((name) => name !== leading);
    expect(others.flatMap((name) => linesAt(name, id))).toEqual([]);
  });

  test('that is invalid has no effect', async () => {
    for (const header of ['hello', `00-${'0'.repeat(32)}-00f067aa0ba902b7-01`]) {
      expect(await submit('plain', header)).toMatchObject({ status: 200 });
    }
    const all = names.map((name) => readFileSync(cluster.logFile(name), 'utf8')).join('');
    expect(all).not.toContain('hello');
    expect(all).not.toContain('"trace_id":"0000');
  });

  test('is dropped if another orderer forwards it for a different channel', async () => {
    const { id } = newTrace();
    const bytes = Buffer.concat([
      Buffer.from([0x54, 1]),
      Buffer.alloc(32),
      Buffer.alloc(8),
      Buffer.from(`00-${id}-00f067aa0ba902b7-01`),
    ]);
    bus.publish('cairn.mychannel.raft.orderer1.orderer2', bytes);
    bus.flush();
    await sleep(100);
    expect(linesAt('orderer1', id)).toEqual([]);
  });
});
