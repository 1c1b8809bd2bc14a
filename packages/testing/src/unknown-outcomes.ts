/**
 * Injects `OUTCOME_UNKNOWN` between a client and the orderer.
 *
 * The client library resends a lost request until its timeout. The application therefore never
 * notices a single lost message, and a lasting outage would make each test wait for that timeout.
 * Instead, the fault has two steps. The first attempt times out immediately, so its outcome is
 * unknown. The second attempt gets a non-retryable error, which makes the library report the
 * unknown outcome.
 */
import { utf8 } from '@cairn/ledger';
import {
  type Bus,
  headerNames,
  ReceivedMessage,
  type RequestOutcome,
  rejection,
  rejectionIn,
} from '@cairn/transport';
import { encodeHeaders } from './memory/connection.ts';

/** Matches `PREFIX.CHANNEL.submit` and `PREFIX.CHANNEL.batch`, with or without an orderer's name. */
const SUBMISSION_SUBJECT = /^[^.]+\.[^.]+\.(submit|batch)(\.|$)/;

export class UnknownOutcomes {
  /** For each pending fault, whether the request reaches the orderer. */
  readonly #faults: boolean[] = [];

  add(committed: boolean): void {
    if (typeof committed !== 'boolean') {
      throw new TypeError(
        'injectUnknownOutcome requires { committed: true } or { committed: false }.',
      );
    }
    this.#faults.push(committed);
  }

  /** Applies the faults to the submissions that a client sends on this bus. */
  intercept(bus: Bus): void {
    const send = bus.request.bind(bus);
    let expectedResends = 0;
    bus.request = (subject, payload, options, done) => {
      if (!SUBMISSION_SUBJECT.test(subject)) return send(subject, payload, options, done);
      const isResend = options.headers?.[headerNames.sentWithinMs] !== undefined;
      if (isResend && expectedResends > 0) {
        expectedResends--;
        return send(NO_RESPONDERS_SUBJECT, payload, options, () => done(finalRejection(subject)));
      }
      const isCommitted = this.#faults.shift();
      if (isCommitted === undefined) return send(subject, payload, options, done);
      return send(isCommitted ? subject : NO_RESPONDERS_SUBJECT, payload, options, (outcome) => {
        // A new channel may have no leader yet, so the fault waits for an attempt that is processed.
        if (isCommitted && needsRetry(outcome)) {
          this.#faults.unshift(true);
          return done(outcome);
        }
        expectedResends++;
        done({ kind: 'timeout' });
      });
    };
  }
}

/** A request to this subject ends immediately, because it has no responders. */
const NO_RESPONDERS_SUBJECT = 'nowhere';

const needsRetry = (outcome: RequestOutcome): boolean =>
  outcome.kind !== 'reply' || rejectionIn(outcome.message)?.error.retryable === true;

function finalRejection(subject: string): RequestOutcome {
  // The rejection needs an id. Without an id, the library would keep retrying, because the
  // rejection could belong to another request.
  const { status, id, error } = rejection('NO_ANSWER', { id: 'injected' });
  const final = {
    code: error.code,
    message: 'The test ledger injected a fault.',
    retryable: false,
  };
  const payload = utf8(JSON.stringify({ status, id, error: final }));
  const headers = encodeHeaders({ [headerNames.errorCode]: String(status) });
  return {
    kind: 'reply',
    message: new ReceivedMessage({ subject, payload, reply: null }, headers),
  };
}
