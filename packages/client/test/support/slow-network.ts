/** A client and three scripted orderers, on links whose delay and bandwidth the test controls. */
import { utf8, utf8Decode } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { createMemoryBroker } from '@cairn/test/support/memory';
import { type BusMessage, inboxPrefixOf, subjectsOf } from '@cairn/transport';
import { createClient } from '../../src/index.ts';
import { CHANNEL } from './sample-channel.ts';
import { CHANNEL_ID, infoReply } from './scripted-orderer.ts';
import { seededRandom, VirtualTime } from './virtual-time.ts';

const NAMES = ['orderer1', 'orderer2', 'orderer3'];

/** `delaysMs` has the time that each orderer takes to receive a message. */
export function slowNetwork(delaysMs: Record<string, number> = {}, bytesPerMs = Infinity) {
  const time = new VirtualTime();
  /** The subjects of the client's messages, or the inbox if a request had no responders. */
  const sent: string[] = [];
  let idleAtMs = 0;
  const broker = createMemoryBroker({
    setTimer: (delayMs, fire) => time.after(delayMs, fire),
    nowMs: () => time.monotonicMs(),
    schedule(deliver, { from, to, subject, payloadBytes }) {
      if (from === null || (from === 'client' && to !== from)) sent.push(subject);
      if (to !== 'client') return void time.after(delaysMs[to] ?? 1, deliver);
      idleAtMs = Math.max(idleAtMs, time.monotonicMs()) + payloadBytes / bytesPerMs;
      time.after(idleAtMs - time.monotonicMs(), deliver);
    },
  });
  const clientBus = broker.connect({ name: 'client' });
  const orderers = NAMES.map((name) => broker.connect({ name, inboxPrefix: inboxPrefixOf(name) }));
  const client = createClient(clientBus, {
    clock: time,
    random: seededRandom(),
    crypto: nodeCrypto,
  });
  return { time, broker, clientBus, ordererBus: orderers[0]!, orderers, client, sent };
}

/** Every orderer reports `orderer1` as the leader, and every transaction as unknown. */
export function serveLookups({ orderers }: ReturnType<typeof slowNetwork>, padding = ''): void {
  const subjects = subjectsOf();
  const members = NAMES.map((name, at) => ({
    id: at + 1,
    name,
    role: 'voter',
    active: true,
    height: 1,
  }));
  const unknown = ({ payload }: BusMessage) => {
    const id = utf8Decode(payload)!.replace('transaction ', '');
    return {
      status: 200,
      channel: CHANNEL,
      channelId: CHANNEL_ID,
      id,
      height: 1,
      state: 'unknown',
    };
  };
  for (const [at, bus] of orderers.entries()) {
    const serve = (subject: string, respond: (message: BusMessage) => object) => {
      const reply = (message: BusMessage) =>
        bus.publish(message.reply!, utf8(JSON.stringify(respond(message)) + padding));
      bus.subscribe(subject, reply, { queue: 'q' });
    };
    serve(subjects.info(CHANNEL), () => ({ ...infoReply(), members }));
    serve(subjects.transaction(CHANNEL), unknown);
    serve(subjects.fetchFrom(CHANNEL, NAMES[at]!), unknown);
  }
}
