/**
 * A worker that runs the loads and consumers of one application. It hands over its observations at
 * each request, so that they do not count as growth of its memory.
 */
import { randomInt, randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { connectWith } from '../support/checkout.ts';
import { serve } from '../support/worker.ts';
import { type Consumer, libraryConsumers, restConsumers } from './consumers.ts';
import { errorOf, failureOf } from './errors.ts';
import { type Load, libraryLoads, restLoads, type Target } from './loads.ts';
import type { Observations, Position } from './observations.ts';

export interface ClientPlan {
  readonly name: string;
  /** The checkout that provides the library. */
  readonly checkout: string;
  readonly natsUrl: string;
  readonly gatewayUrl: string;
  readonly usesRest: boolean;
  /** If false, consumers repeatedly leave their streams and resume them. */
  readonly keepsStreamsOpen: boolean;
  readonly channels: readonly string[];
  readonly loadPercent: number;
}

export interface ClientRequest {
  /** Lets the calls in progress finish, and starts no others. Consumers continue. */
  readonly stopCalls: boolean;
}

export interface ClientReport extends Observations {
  readonly hasStoppedCalls: boolean;
}

const RETRY_PAUSE_MS = 500;
const STAY_MS_MAX = 20_000;

const observed: Observations = { receipts: [], failures: [], streams: [], calls: {} };
const stopping = new AbortController();

async function runLoad(plan: ClientPlan, load: Load, targets: readonly Target[]): Promise<void> {
  const source = `${plan.name}, ${load.name}`;
  observed.calls[source] = 0;
  const { signal } = stopping;
  while (!signal.aborted) {
    await callUntilFinal(source, load, targets[randomInt(targets.length)]!);
    const pauseMs = (2 * Math.random() * load.pauseMs * 100) / plan.loadPercent;
    await sleep(pauseMs, undefined, { signal }).catch(() => {});
  }
}

/** Retries with the same id, so that no outcome is unknown at the end of the run. */
async function callUntilFinal(source: string, load: Load, target: Target): Promise<void> {
  const callId = randomUUID();
  const onReceipt = ({ id, block, index, blockHash }: Position) =>
    void observed.receipts.push({ channel: target.channel.name, id, block, index, blockHash });
  for (;;) {
    const startMs = Date.now();
    try {
      await load.call(target, callId, onReceipt);
      observed.calls[source]! += 1;
      return;
    } catch (error) {
      const failure = failureOf(source, error, startMs);
      observed.failures.push(failure);
      if (!failure.isRetryable) return;
    }
    await sleep(RETRY_PAUSE_MS);
  }
}

async function runConsumer(plan: ClientPlan, consumer: Consumer, target: Target): Promise<void> {
  const channel = target.channel.name;
  const name = `${plan.name}, ${consumer.name} of ${channel}`;
  const items: string[] = [];
  observed.streams.push({ name, channel, content: consumer.content, items });
  const open = consumer.create(target);
  for (;;) {
    const leaving = new AbortController();
    const leave = () => leaving.abort();
    const timer = plan.keepsStreamsOpen ? undefined : setTimeout(leave, randomInt(STAY_MS_MAX));
    let progressMs = Date.now();
    try {
      for await (const delivered of open(leaving.signal)) {
        items.push(...delivered);
        progressMs = Date.now();
      }
      throw errorOf({ code: 'end of stream', message: 'The stream was closed.', retryable: true });
    } catch (error) {
      if (!leaving.signal.aborted) {
        const failure = failureOf(name, error, progressMs);
        observed.failures.push(failure);
        if (!failure.isRetryable) return;
      }
    } finally {
      clearTimeout(timer);
    }
    await sleep(RETRY_PAUSE_MS);
  }
}

await serve(async (plan: ClientPlan) => {
  const client = await connectWith(plan.checkout, plan.natsUrl);
  const targets = plan.channels.map((name) => ({
    channel: client.channel(name),
    url: `${plan.gatewayUrl}/v1/channels/${name}`,
  }));
  for (const consumer of [...libraryConsumers, ...(plan.usesRest ? restConsumers : [])]) {
    for (const target of targets) void runConsumer(plan, consumer, target);
  }
  const loads = [...libraryLoads, ...(plan.usesRest ? restLoads : [])];
  let hasStoppedCalls = false;
  void Promise.all(loads.map((load) => runLoad(plan, load, targets))).then(() => {
    hasStoppedCalls = true;
  });
  return async ({ stopCalls }: ClientRequest): Promise<ClientReport> => {
    if (stopCalls) stopping.abort();
    return {
      receipts: observed.receipts.splice(0),
      failures: observed.failures.splice(0),
      streams: observed.streams.map((stream) => ({ ...stream, items: stream.items.splice(0) })),
      calls: observed.calls,
      hasStoppedCalls,
    };
  };
});
