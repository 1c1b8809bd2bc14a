/**
 * Validates each received message before a handler sees it. All bus implementations use this gate.
 *
 * Invariants:
 * - A reply subject that reaches a handler is publishable, and is either an inbox or the reply
 *   subject of a service import.
 * - A header block is parsed only if it is within the size limit.
 * - Handler exceptions are caught, so no message can stop the process or the NATS library's read
 *   loop.
 */
import type { BusMessage, HeaderRecord, PublishOptions } from '../bus.ts';
import type { ErrorCode } from '../protocol/error-table.ts';
import { rejection } from '../protocol/rejections.ts';
import { headerNames } from '../protocol/subjects.ts';
import type { ReceivedMessage } from './headers.ts';

/** Reasons why a bus dropped a message, for `cairn_transport_dropped_total{reason}`. */
export const dropReasons = [
  'disconnected',
  'tooLarge',
  'outboundFull',
  /** The reply subject is not an inbox. */
  'badReply',
  'longHeaders',
  /** No request is waiting for this reply: it is late or unsolicited. */
  'unexpectedReply',
  'longRequest',
  /** A handler threw an exception, which is a bug. */
  'handlerFailed',
] as const;

export type DropReason = (typeof dropReasons)[number];

/** nats-server disconnects a client that replies to a 4 KiB subject. */
export const REPLY_SUBJECT_BYTES_MAX = 256;
export const HEADER_BLOCK_BYTES_MAX = 4 * 1024;

/** Matches subjects without wildcards. `_R_.` prefixes replies for cross-account imports. */
const replyPattern = /^(?:_INBOX|_R_)(?:\.[!-)+,\-/-=?-~]+)+$/;

/** Whether a reply may be sent to this subject. All bus implementations apply this rule. */
export function isReplySubject(subject: string): boolean {
  return subject.length <= REPLY_SUBJECT_BYTES_MAX && replyPattern.test(subject);
}

/** Throws if the subject is empty or has whitespace. A line break would inject a NATS command. */
export function assertSubject(subject: string): void {
  if (subject === '' || /\s/.test(subject)) {
    throw new RangeError(`${JSON.stringify(subject)} is not a NATS subject`);
  }
}

export interface ArrivalGatePorts {
  publish(subject: string, payload: Uint8Array, options?: PublishOptions): boolean;
  readonly onDropped?: ((reason: DropReason) => void) | undefined;
  readonly onFailure: (error: unknown) => void;
}

export class ArrivalGate {
  readonly #ports: ArrivalGatePorts;

  constructor(ports: ArrivalGatePorts) {
    this.#ports = ports;
  }

  receive(message: ReceivedMessage, handle: (message: BusMessage) => void): void {
    const { reply, headerBytes } = message;
    if (reply !== null && !isReplySubject(reply)) this.drop('badReply');
    else if (headerBytes > HEADER_BLOCK_BYTES_MAX) this.#rejectHeaders(reply, headerBytes);
    else this.run(handle, message);
  }

  #rejectHeaders(reply: string | null, headerBytes: number): void {
    this.drop('longHeaders');
    if (reply === null) return;
    const found = `The headers have ${headerBytes} bytes`;
    const message = `${found}; at most ${HEADER_BLOCK_BYTES_MAX} are allowed.`;
    const { payload, headers } = rejectionMessage('BAD_HEADER', message);
    this.#ports.publish(reply, payload, { headers });
  }

  drop(reason: DropReason): void {
    this.#ports.onDropped?.(reason);
  }

  run<T>(handle: (value: T) => void, value: T): void {
    try {
      handle(value);
    } catch (error) {
      this.fail(error);
    }
  }

  fail(error: unknown): void {
    this.drop('handlerFailed');
    this.#ports.onFailure(error);
  }
}

/**
 * Encodes a rejection as a NATS service error: JSON, with the status and message also in headers.
 */
export function rejectionMessage(
  code: ErrorCode,
  message: string,
): { readonly status: number; readonly payload: Uint8Array; readonly headers: HeaderRecord } {
  const body = rejection(code, { message });
  return {
    status: body.status,
    payload: new TextEncoder().encode(JSON.stringify(body)),
    headers: {
      [headerNames.errorCode]: String(body.status),
      [headerNames.error]: body.error.message,
    },
  };
}
