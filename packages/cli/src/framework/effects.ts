/**
 * Records what a command may have changed, so that Ctrl-C can report it without waiting for a reply.
 * Requests to orderers are recorded automatically. A command that changes files, processes or
 * machines calls `begin` before its first change.
 */
import { exitCodes } from '@cairn/platform';
import { CommandError, formatList } from '@cairn/toolkit';
import type { Bus, Receipt } from '@cairn/transport';
import {
  type ChangeRequest,
  changeRequestOf,
  isSubmission,
  receiptIn,
  submittedIds,
  verdictOf,
} from './sent-requests.ts';

/** The fields that `--json` adds to the error. */
interface InterruptionFields {
  /** `incomplete` means that every reply had arrived, but the command had steps left. */
  readonly outcome: 'unknown' | 'incomplete' | 'complete' | 'rejected' | 'not-sent';
  readonly ids?: readonly string[];
  readonly channels?: readonly string[];
  readonly idPrefix?: string | undefined;
}

export interface InterruptionReport extends InterruptionFields {
  readonly message: string;
}

export class Interruption extends CommandError {
  readonly fields: InterruptionFields;

  constructor({ message, ...fields }: InterruptionReport) {
    super('INTERRUPTED', exitCodes.interrupted, `Interrupted. ${message}`);
    this.fields = fields;
  }
}

/** All attempts of one request. */
interface Attempts {
  /** The number of attempts that may still take effect. */
  open: number;
  isAccepted: boolean;
  receipt?: Receipt | undefined;
}

type SentChange = ChangeRequest & Attempts;

const REPEAT_ADVICE = 'To finish, run the same command again.';
const NAMES_MAX = 10;

const listNames = (changes: readonly SentChange[]): string =>
  formatList([...new Set(changes.map(({ target }) => target))], NAMES_MAX);

const isConfigure = ({ verb }: SentChange): boolean => verb === 'configure';

/** Returns advice for the requests that must not be repeated blindly. */
function adviceFor(changes: readonly SentChange[]): string | undefined {
  if (changes.some(({ verb }) => verb === 'recover'))
    return 'Check "cairn status", and run the same command again only if a channel still has no leader.';
  if (changes.some(({ isRelative }) => isRelative))
    return 'Check the leader with "cairn status" before you repeat the command, because each run transfers the leadership again.';
  return undefined;
}

function describeChanges(changes: readonly SentChange[]): string[] {
  const open = changes.filter((change) => change.open > 0);
  const [settings, requests] = [open.filter(isConfigure), open.filter((it) => !isConfigure(it))];
  const pending = [
    ...(settings.length > 0 ? [`a change to ${listNames(settings)} may still be committed`] : []),
    ...(requests.length > 0 ? [`${listNames(requests)} may still act on the request`] : []),
  ];
  const committed = changes.flatMap(({ target, receipt }) =>
    receipt === undefined ? [] : `${target} (${receipt.id} in block ${receipt.block})`,
  );
  const accepted = changes.filter((it) => it.isAccepted && it.open === 0 && !isConfigure(it));
  return [
    committed.length > 0 && `The leader confirmed a change to ${formatList(committed, NAMES_MAX)}.`,
    accepted.length > 0 && `${listNames(accepted)} accepted a request.`,
    pending.length > 0 && `The outcome is unknown: ${pending.join(', and ')}.`,
  ].filter((sentence) => sentence !== false);
}

export class Effects {
  /** A command asks for confirmation before it changes anything, even if it has called `begin`. */
  isPrompting = false;
  readonly #changes = new Map<string, SentChange>();
  readonly #submissions: Attempts = { open: 0, isAccepted: false };
  #lastSubmission: (() => string[]) | null = null;
  #hasBegun = false;
  #advice = REPEAT_ADVICE;
  #describe: (() => InterruptionReport) | null = null;
  #isReported = false;

  /** Notes that the command is about to change files, processes or machines. */
  begin(): void {
    this.#hasBegun = true;
  }

  /** Replaces the advice to run the same command again. */
  advise(advice: string): void {
    this.#advice = advice;
  }

  /** Replaces the whole report, for a command that knows more than its requests show. */
  describeWith(describe: () => InterruptionReport): void {
    this.#describe = describe;
  }

  /** The ids in the last submission, unless no submission can have reached a leader. */
  get submittedIds(): string[] {
    const { open, isAccepted } = this.#submissions;
    return open > 0 || isAccepted ? (this.#lastSubmission?.() ?? []) : [];
  }

  /** Records the writes on a connection. After the report, it drops them, so the report stays true. */
  watch(bus: Bus): void {
    const send = bus.request.bind(bus);
    bus.request = (subject, payload, options, done) => {
      const isSubmitting = this.#describe !== null && isSubmission(subject);
      const attempts = isSubmitting ? this.#submissions : this.#attemptsOf(subject, payload);
      if (attempts === null) return send(subject, payload, options, done);
      if (this.#isReported) return { cancel: () => {} };
      if (isSubmitting) this.#lastSubmission = () => submittedIds(payload, options.headers);
      attempts.open++;
      return send(subject, payload, options, (outcome) => {
        const verdict = verdictOf(outcome);
        if (verdict === 'rejected') attempts.open = Math.max(0, attempts.open - 1);
        if (verdict === 'accepted' && outcome.kind === 'reply') {
          // A retry returns the outcome of the earlier attempts too.
          attempts.open = 0;
          attempts.isAccepted = true;
          if (!isSubmitting) attempts.receipt = receiptIn(outcome.message);
        }
        done(outcome);
      });
    };
  }

  #attemptsOf(subject: string, payload: Uint8Array): Attempts | null {
    const request = changeRequestOf(subject, payload);
    if (request === null) return null;
    const key = `${subject} ${request.channel}`;
    const change = this.#changes.get(key) ?? { ...request, open: 0, isAccepted: false };
    this.#changes.set(key, change);
    return change;
  }

  /** Returns the error that ends the interrupted command, or null if there is nothing to report. */
  report(): Interruption | null {
    this.#isReported = true;
    if (this.#describe !== null) return new Interruption(this.#describe());
    const changes = [...this.#changes.values()].filter((it) => it.open > 0 || it.isAccepted);
    const hasBegun = this.#hasBegun && !this.isPrompting;
    if (changes.length === 0 && !hasBegun) return null;
    const isOpen = changes.some(({ open }) => open > 0);
    const rest = hasBegun
      ? 'The outcome is unknown: the command may have made some or all of its changes.'
      : 'The command did not finish.';
    const sentences = [...describeChanges(changes), ...(isOpen ? [] : [rest])];
    return new Interruption({
      outcome: isOpen || hasBegun ? 'unknown' : 'incomplete',
      ids: changes.flatMap(({ receipt }) => receipt?.id ?? []),
      channels: [...new Set(changes.flatMap(({ channel }) => channel ?? []))],
      message: [...sentences, adviceFor(changes) ?? this.#advice].join(' '),
    });
  }
}
