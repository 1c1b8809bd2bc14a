/** A worker that reads or writes through the library or a gateway, and counts failed calls. */
import { randomInt } from 'node:crypto';
import { Agent, request as sendHttp } from 'node:http';
import { runCallers } from '../support/callers.ts';
import { connectWith } from '../support/checkout.ts';
import { PAYLOAD_BYTES } from '../support/ledger/history.ts';
import { idOf, keyOf, serialOf } from '../support/ledger/ids.ts';
import { CHANNEL, payloadOf, timeMs } from '../support/load.ts';
import { serve } from '../support/worker.ts';
import type { Read } from './rows.ts';

export interface ClientPlan {
  readonly checkout: string;
  readonly natsUrl: string;
  readonly gatewayUrl: string | undefined;
  /** The REST token of each user. */
  readonly tokens: Readonly<Record<string, string>>;
  readonly transactions: number;
}

export interface Route {
  readonly user: string;
  readonly isRest: boolean;
}

interface CallersRequest extends Route {
  readonly action: Read | 'write';
  readonly callers: number;
  readonly seconds: number;
  /** Reads blocks from 1 to this number. */
  readonly blocks: number;
}

/** Between `start-writing` and `stop-writing`, the worker writes at a fixed rate. */
export type ClientRequest =
  | CallersRequest
  | (Route & { readonly action: 'start-writing'; readonly perSecond: number })
  | (Route & { readonly action: 'write-once' | 'stop-writing' });

export interface ClientReport {
  /** Successful calls. Each block of a replay counts as one. */
  completed: number;
  seconds: number;
  /** Includes failed calls, so that timeouts cannot improve a percentile. */
  readonly latenciesMs: number[];
  readonly errors: string[];
}

const payload = payloadOf(PAYLOAD_BYTES);
const agent = new Agent({ keepAlive: true, timeout: 60_000 });
const emptyReport = (): ClientReport => ({ completed: 0, seconds: 0, latenciesMs: [], errors: [] });

function callRest(plan: ClientPlan, user: string, path: string, body?: Uint8Array): Promise<void> {
  const headers = {
    authorization: `Bearer ${plan.tokens[user]}`,
    ...(body && { 'content-type': 'application/octet-stream' }),
  };
  const options = { agent, headers, method: body ? 'POST' : 'GET' };
  return new Promise((resolve, reject) => {
    const request = sendHttp(
      `${plan.gatewayUrl}/v1/channels/${CHANNEL}/${path}`,
      options,
      (response) => {
        const { statusCode } = response;
        if (statusCode !== 200 && statusCode !== 201) reject(new Error(`HTTP ${statusCode}`));
        response.on('end', resolve).on('error', reject).resume();
      },
    );
    request.on('error', reject).end(body);
  });
}

await serve(async (plan: ClientPlan) => {
  const { checkout, natsUrl, transactions } = plan;
  const connect = async (user: string) =>
    [user, (await connectWith(checkout, natsUrl, user)).channel(CHANNEL)] as const;
  const channels = new Map(await Promise.all(Object.keys(plan.tokens).map(connect)));
  let report = emptyReport();
  let timer: NodeJS.Timeout | undefined;
  const writes: Promise<void>[] = [];

  async function write({ user, isRest }: Route): Promise<void> {
    await (isRest
      ? callRest(plan, user, 'transactions', payload)
      : channels.get(user)!.submit(payload));
    report.completed += 1;
  }

  async function read({ action, user, isRest, blocks }: CallersRequest): Promise<void> {
    const channel = channels.get(user)!;
    const number = 1 + randomInt(blocks);
    const serial = serialOf(number, randomInt(transactions), transactions);
    const id = idOf(serial);
    if (isRest) await callRest(plan, user, `blocks/${number}`);
    else if (action === 'block') await channel.block(number);
    else if (action === 'prove') await channel.prove(id);
    else if (action === 'key') await channel.key(keyOf(serial)).newest();
    else if ((await channel.lookup(id))?.block !== number)
      throw new Error(`${id} was not found in block ${number}.`);
    report.completed += 1;
  }

  /** Each consumer starts at a random block, so that it does not warm the cache for the others. */
  async function replay({ user, blocks }: CallersRequest, endMs: number): Promise<void> {
    const from = randomInt(Math.ceil(blocks / 2));
    for await (const _ of channels.get(user)!.blocks({ from, to: blocks })) {
      report.completed += 1;
      if (performance.now() > endMs) return;
    }
  }

  async function record(call: () => Promise<void>): Promise<void> {
    const onError = (error: Error) => report.errors.push(error.message);
    report.latenciesMs.push(await timeMs(() => call().catch(onError)));
  }

  return async (request: ClientRequest): Promise<ClientReport> => {
    if (request.action !== 'stop-writing') report = emptyReport();
    switch (request.action) {
      case 'write-once':
        await record(() => write(request));
        break;
      case 'start-writing':
        timer = setInterval(
          () => writes.push(record(() => write(request))),
          1_000 / request.perSecond,
        );
        break;
      case 'stop-writing':
        clearInterval(timer);
        await Promise.all(writes.splice(0));
        break;
      default: {
        const endMs = performance.now() + request.seconds * 1_000;
        const call = { write, replay, block: read, lookup: read, prove: read, key: read }[
          request.action
        ];
        report.seconds = (
          await runCallers(() => record(() => call(request, endMs)), request)
        ).seconds;
      }
    }
    return report;
  };
});
