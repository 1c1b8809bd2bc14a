/**
 * A scripted sender for `deliver`. It honors the window and acknowledgements, and injects the
 * faults that the test specifies.
 */
import { type Block, concatBytes, utf8Decode } from '@cairn/ledger';
import { headerNames, type Rejection, subjectsOf } from '@cairn/transport';
import { CHANNEL, type SampleChannel } from './sample-channel.ts';
import { publishRejection, type Stage } from './scripted-orderer.ts';

const LEAVING = {
  [headerNames.status]: '503',
  [headerNames.errorCode]: '503',
  [headerNames.error]: 'This orderer is no longer a member of the channel. Its members serve it.',
};

export type Fate =
  | 'send'
  | 'lose'
  | 'repeat'
  /** Sends nothing from here on, not even heartbeats. */
  | 'freeze'
  | 'end'
  /** Ends the stream like an orderer that stops or leaves the channel. */
  | 'leave'
  | { readonly reject: Rejection };

export interface DeliverScript {
  /** What happens to block `number` in the given stream. Streams are counted from 0. */
  readonly fate?: (number: number, stream: number) => Fate;
  readonly tamper?: (block: Block) => Uint8Array;
  /**
   * Blocks per message. The default is 1, as in release 0.5. `fate` applies to the first block of
   * each message.
   */
  readonly batch?: number;
  /** The limit on unacknowledged messages. The default is 16. */
  readonly window?: number;
}

export interface DeliverLog {
  readonly starts: number[];
  unacknowledgedMax: number;
  /** The sequence numbers of all acknowledgments. */
  readonly acknowledged: number[];
  /** Counts the open streams. A heartbeat closes a stream whose reader has gone. */
  open(): number;
  /** Sends the blocks that were added since the last call. */
  announce(): void;
}

export function serveDeliver(
  world: Stage,
  channel: Pick<SampleChannel, 'blocks'>,
  {
    fate = () => 'send',
    tamper = ({ bytes }) => bytes,
    batch = 1,
    window = 16,
  }: DeliverScript = {},
): DeliverLog {
  const { ordererBus, time } = world;
  const announces: (() => void)[] = [];
  const areOpen: (() => boolean)[] = [];
  const log: DeliverLog = {
    starts: [],
    unacknowledgedMax: 0,
    acknowledged: [],
    open: () => areOpen.filter((isOpen) => isOpen()).length,
    announce: () => {
      for (const send of announces) send();
    },
  };
  ordererBus.subscribe(subjectsOf().deliver(CHANNEL), (message) => {
    const { start, stop } = JSON.parse(utf8Decode(message.payload)!) as {
      start: number;
      stop?: number;
    };
    const stream = log.starts.push(start) - 1;
    const inbox = ordererBus.createInbox();
    let next = start;
    let sequence = 0;
    let acknowledged = 0;
    let open = true;
    const publish = (payload: Uint8Array, headers: Record<string, string>) => {
      sequence++;
      log.unacknowledgedMax = Math.max(log.unacknowledgedMax, sequence - acknowledged);
      ordererBus.publish(message.reply!, payload, { reply: `${inbox}.${sequence}`, headers });
    };
    const end = (headers: Record<string, string> = { [headerNames.status]: '200' }) => {
      open = false;
      ordererBus.publish(message.reply!, new Uint8Array(0), { headers });
    };
    const sendBlock = (block: Block) => {
      const { number } = block.header;
      const blocks = channel.blocks.slice(number, number + batch);
      publish(concatBytes(...blocks.map(tamper)), {
        [headerNames.block]: String(number),
        ...(batch > 1 && { [headerNames.blockCount]: String(blocks.length) }),
      });
    };
    const step = (block: Block, what: Fate) => {
      if (what === 'send' || what === 'repeat') sendBlock(block);
      if (what === 'repeat') sendBlock(block);
      if (what === 'freeze') open = false;
      if (what === 'end') end();
      if (what === 'leave') end(LEAVING);
      if (typeof what === 'object') {
        open = false;
        publishRejection(ordererBus, message.reply!, what.reject);
      }
    };
    const send = () => {
      while (open && sequence - acknowledged < window && next < channel.blocks.length) {
        if (stop !== undefined && next > stop) break;
        step(channel.blocks[next]!, fate(next, stream));
        next = Math.min(next + batch, channel.blocks.length);
      }
      if (open && stop !== undefined && next > stop && sequence - acknowledged < window) end();
    };
    const beat = () => {
      if (!open) return;
      if (sequence - acknowledged < window)
        publish(new Uint8Array(0), { [headerNames.status]: '100' });
      time.after(2_000, beat);
    };
    ordererBus.subscribe(`${inbox}.*`, (message) => {
      const { subject } = message;
      if (message.header(headerNames.status) === '503') open = false;
      log.acknowledged.push(Number(subject.slice(subject.lastIndexOf('.') + 1)));
      acknowledged = Math.max(acknowledged, log.acknowledged.at(-1)!);
      send();
    });
    announces.push(send);
    areOpen.push(() => open);
    time.after(2_000, beat);
    send();
  });
  return log;
}
