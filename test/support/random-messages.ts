/**
 * Generates random messages for every endpoint of a channel: valid, slightly corrupted, and pure
 * noise.
 *
 * The same seed generates the same messages. Ids and block numbers come from small pools, so that
 * messages interact.
 */
import type { HostileMessage } from '../chaos/hostile-messages.ts';
import { batchFrame, transactionBytes } from './plain-nats.ts';

const MEGABYTE = 1_000_000;
const verbs = ['submit', 'batch', 'fetch', 'deliver', 'transaction', 'info'] as const;

const texts = [
  ...['', ' ', '0', '-0', '1e999', '0x10', '9007199254740993', '18446744073709551616', 'newest'],
  ...['null', '{}', '[]', '"', '{"start":', '{"__proto__":{"start":0}}', '\0', '\r\n', '\u00e9'],
  ...['config-1', '../../etc/passwd', '%s%n', 'a'.repeat(64), 'a'.repeat(65), '\ud800', 'NaN'],
];
const replies = [
  '_INBOX.\v',
  '_INBOX..a',
  '_INBOX.*',
  '_INBOX.a.>',
  '$SRV.PING',
  'cairn.mychannel.submit',
];
const headers = [
  ...[
    'Nats-Msg-Id',
    'Cairn-Timeout-Ms',
    'Cairn-Wait-Ms',
    'Cairn-Author',
    'Cairn-Signature',
    'Accept',
  ],
  ...[
    'Cairn-Damaged-On',
    'Cairn-Detour',
    'Status',
    'traceparent',
    'tracestate',
    'Nats-Service-Error-Code',
    'X',
  ],
];
const traceparent = '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01';

export class RandomMessages {
  readonly #inbox: string;
  readonly #user: string;
  readonly #orderer: string;
  #state: number;

  constructor(
    seed: number,
    { user, orderer }: { readonly user: string; readonly orderer: string },
  ) {
    this.#state = seed;
    this.#user = user;
    this.#orderer = orderer;
    this.#inbox = `_INBOX.${user}.random`;
  }

  next(): HostileMessage {
    const verb = this.#one(verbs);
    const valid = this.#payloadFor(verb);
    const payload = this.#below(3) === 0 ? this.#broken(valid) : valid;
    const reply = this.#reply();
    const block = this.#below(2) === 0 ? this.#headerBlock() : Buffer.alloc(0);
    return {
      subject: this.#below(12) === 0 ? this.#discovery() : this.#subject(verb),
      // The NATS client throws for a message above the server's size limit.
      payload: payload.subarray(0, MEGABYTE - block.length),
      ...(reply !== null && { reply }),
      ...(block.length > 0 && { headers: block }),
    };
  }

  /** Uses the mulberry32 generator. */
  #below(limit: number): number {
    this.#state = (this.#state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(this.#state ^ (this.#state >>> 15), 1 | this.#state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) % limit;
  }

  #one<T>(list: readonly T[]): T {
    return list[this.#below(list.length)]!;
  }

  #subject(verb: (typeof verbs)[number]): string {
    const [orderer, user] = [this.#orderer, this.#user];
    return `cairn.mychannel.${verb}${this.#one(['', `.${orderer}`, `.any.${user}`, `.${orderer}.${user}`])}`;
  }

  #discovery(): string {
    return `$SRV.${this.#one(['PING', 'INFO', 'STATS'])}${this.#one(['', '.cairn', '.other', '.cairn.x'])}`;
  }

  #reply(): string | null {
    const dice = this.#below(10);
    if (dice === 0) return null;
    return dice === 1 ? this.#one(replies) : `${this.#inbox}.${this.#below(1_000_000)}`;
  }

  #payloadFor(verb: (typeof verbs)[number]): Buffer {
    switch (verb) {
      case 'submit':
        return this.#noise();
      case 'batch':
        return batchFrame(Array.from({ length: this.#below(20) }, () => this.#transaction()));
      case 'fetch':
        return Buffer.from(this.#blockName());
      case 'deliver':
        return Buffer.from(`{"start":${this.#place()},"stop":${this.#place()}}`);
      case 'transaction':
        return Buffer.from(this.#id());
      case 'info':
        return Buffer.alloc(0);
    }
  }

  #transaction(): Buffer {
    const bytes = transactionBytes(
      this.#id(),
      this.#one(['x', 'y', 'z'.repeat(this.#below(3_000))]),
    );
    return this.#below(10) === 0 ? this.#broken(bytes) : bytes;
  }

  #id(): string {
    return this.#below(10) === 0 ? this.#one(texts) : `id-${this.#below(200)}`;
  }

  #blockName(): string {
    return this.#below(5) === 0 ? this.#one(texts) : String(this.#below(100));
  }

  #place(): string {
    return this.#one(['"oldest"', '"newest"', '"next"', this.#blockName()]);
  }

  #headerBlock(): Buffer {
    const lines = Array.from({ length: this.#below(6) }, () => {
      const value = this.#one([...texts, `${this.#below(3_000)}`, this.#id(), traceparent]);
      return `${this.#one(headers)}:${this.#one(['', ' ', '\t'])}${value}\r\n`;
    });
    const block = Buffer.from(`NATS/1.0\r\n${lines.join('')}\r\n`);
    return this.#below(5) === 0 ? this.#broken(block).subarray(0, MEGABYTE) : block;
  }

  #noise(): Buffer {
    const length = this.#below(50) === 0 ? this.#below(MEGABYTE) : this.#below(2_000);
    return Buffer.alloc(length, this.#one(['[', '{"a":', '\0', '\xff', '1', 'x']));
  }

  #broken(bytes: Buffer): Buffer {
    const at = this.#below(bytes.length + 1);
    switch (this.#below(5)) {
      case 0:
        return bytes.subarray(0, at);
      case 1:
        return Buffer.concat([bytes.subarray(0, at), this.#noise(), bytes.subarray(at)]);
      case 2:
        return Buffer.concat([bytes.subarray(0, at), bytes]);
      case 3:
        return this.#noise();
      default: {
        const changed = Buffer.from(bytes);
        if (at < changed.length)
          changed[at] = this.#one([0, 1, 0x7f, 0x80, 0xff, this.#below(256)]);
        return changed;
      }
    }
  }
}
