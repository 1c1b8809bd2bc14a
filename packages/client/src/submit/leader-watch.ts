/**
 * Finds the leader for those that wait in vain, and notices when another orderer has begun to lead.
 *
 * When the process of a leader ends, its clients hear nothing of it, and wait for an answer until the
 * attempt times out. So while they wait longer than usual, the orderers are asked who leads, and for how
 * long. What has waited since before the present leadership is sent again, which is always safe.
 *
 * Nothing is asked while answers come in the order of the requests: then the leader is only busy, and
 * questions of all its clients would add to that.
 *
 * Invariant: no answer names a leader from before one that was named already. An orderer that was paused
 * knows of no change yet.
 */

import type { Cancellable, Clock } from '@cairn/platform';
import {
  type Bus,
  type BusMessage,
  headerNames,
  type RequestOutcome,
  type Subjects,
} from '@cairn/transport';
import type { ChannelPin } from '../pin.ts';
import { infoIn } from '../read/replies.ts';

/** An orderer that takes longer may be paused, so another one is asked as well. */
const ASK_ANOTHER_MS = 50;
const QUESTIONS_MAX = 5;
const PATIENCE_MS = 250;
/** Each pause between two looks is longer, so that many clients do not disturb an election. */
const GROWTH = 1.5;
const LOOK_AGAIN_MS_MIN = 50;
const LOOK_AGAIN_MS_MAX = 200;

export interface Leader {
  readonly name: string;
  /** By this client's monotonic clock, or earlier; null from orderers of an earlier release. */
  readonly sinceMs: number | null;
}

export interface Waiting {
  readonly startMs: number;
  /** The leader that was known at the start, if one was. */
  readonly leaderThen: string | null;
  /** How long nothing is asked. */
  readonly patienceMs: number;
  /** This leader has begun later. The watch is over. */
  readonly outlived: (leader: Leader) => void;
}

/** Null: none is known. */
type Found = (leader: Leader | null) => void;

export class LeaderWatch {
  readonly #ports: { readonly bus: Bus; readonly clock: Clock };
  readonly #subject: string;
  readonly #pin: ChannelPin;
  readonly #open = new Set<Waiting>();
  #look: { readonly atMs: number; readonly timer: Cancellable } | null = null;
  /** Since the last answer of a leader. Long outages have many waiting clients. */
  #lookAgainMs = LOOK_AGAIN_MS_MIN;
  /** When the last answer came, and when its request began. */
  #answered = { atMs: 0, startMs: 0 };
  /** Those that wait for the answer to one question, and how many orderers have not answered it. */
  #question: { readonly asking: Found[]; silent: number } | null = null;
  #next: Cancellable | null = null;
  /** The newest leadership that an orderer has reported. */
  #newest: (Leader & { readonly sinceMs: number }) | null = null;

  constructor(
    ports: { readonly bus: Bus; readonly clock: Clock },
    subjects: Subjects,
    pin: ChannelPin,
  ) {
    this.#ports = ports;
    this.#subject = subjects.info(pin.channel);
    this.#pin = pin;
  }

  get known(): string | null {
    return this.#newest?.name ?? null;
  }

  add(each: Waiting): void {
    this.#open.add(each);
    this.#lookWithin(Math.max(each.patienceMs, this.#lookAgainMs));
  }

  remove(each: Waiting): void {
    if (this.#open.delete(each) && this.#open.size === 0) this.#stop();
  }

  answered(each: Waiting): void {
    this.#lookAgainMs = LOOK_AGAIN_MS_MIN;
    this.#answered = { atMs: this.#ports.clock.monotonicMs(), startMs: each.startMs };
    this.remove(each);
  }

  close(): void {
    this.#open.clear();
    this.#stop();
    this.#question = null;
    this.#next?.cancel();
  }

  #stop(): void {
    this.#look?.timer.cancel();
    this.#look = null;
  }

  #lookWithin(delayMs: number): void {
    const { clock } = this.#ports;
    const atMs = clock.monotonicMs() + delayMs;
    if (this.#look !== null && this.#look.atMs <= atMs) return;
    this.#look?.timer.cancel();
    this.#look = { atMs, timer: clock.after(delayMs, () => this.#lookNow()) };
  }

  #lookNow(): void {
    this.#look = null;
    const dueMs = [...this.#open].map((each) => this.#quietSinceMs(each) + each.patienceMs);
    const leftMs = Math.min(...dueMs) - this.#ports.clock.monotonicMs();
    if (leftMs > 0) return this.#lookWithin(leftMs);
    this.ask((leader) => this.#compare(leader));
    this.#lookWithin(this.#lookAgainMs);
    this.#lookAgainMs = Math.min(LOOK_AGAIN_MS_MAX, Math.round(this.#lookAgainMs * GROWTH));
  }

  /** An answer to a later request says nothing about this one. */
  #quietSinceMs({ startMs }: Waiting): number {
    const isInOrder = this.#answered.startMs <= startMs;
    return isInOrder ? Math.max(startMs, this.#answered.atMs) : startMs;
  }

  #compare(leader: Leader | null): void {
    const sinceMs = leader?.sinceMs ?? null;
    if (leader === null || sinceMs === null) return;
    for (const each of [...this.#open]) {
      const isOther = each.leaderThen !== null && each.leaderThen !== leader.name;
      if (each.startMs >= sinceMs && !isOther) continue;
      this.remove(each);
      each.outlived(leader);
    }
  }

  /** Concurrent callers share one question. */
  ask(done: Found): void {
    if (this.#question !== null) return void this.#question.asking.push(done);
    const question = { asking: [done], silent: 0 };
    this.#question = question;
    this.#askAnother(question, 1);
  }

  /** The first answer counts. Later ones are awaited, because the bus reports unexpected replies. */
  #askAnother(question: { readonly asking: Found[]; silent: number }, asked: number): void {
    const { bus, clock } = this.#ports;
    const askedAtMs = clock.monotonicMs();
    // A hint is enough, and comes at once: nobody has to confirm the leader first.
    const options = { timeoutMs: PATIENCE_MS, headers: { [headerNames.waitMs]: '0' } };
    bus.request(this.#subject, new Uint8Array(0), options, (outcome) => {
      if (this.#question !== question) return;
      if (outcome.kind === 'timeout' && ++question.silent < QUESTIONS_MAX) return;
      this.#question = null;
      this.#next?.cancel();
      const leader = this.#leaderIn(outcome, askedAtMs);
      for (const done of question.asking) done(leader);
    });
    bus.flush();
    if (asked === QUESTIONS_MAX) return;
    this.#next = clock.after(ASK_ANOTHER_MS, () => this.#askAnother(question, asked + 1));
  }

  #leaderIn(outcome: RequestOutcome, askedAtMs: number): Leader | null {
    if (outcome.kind !== 'reply') return null;
    try {
      const name = infoIn(outcome.message, this.#pin).leader;
      const sinceMs = sinceMsIn(outcome.message, askedAtMs);
      if (name === null || sinceMs === null) return name === null ? null : { name, sinceMs };
      if ((this.#newest?.sinceMs ?? sinceMs) <= sinceMs) this.#newest = { name, sinceMs };
      return this.#newest;
    } catch {
      // The leader is only a hint; other requests report an invalid reply.
      return null;
    }
  }
}

function sinceMsIn(message: BusMessage, askedAtMs: number): number | null {
  const text = message.header(headerNames.leaderForMs) ?? '';
  return /^\d{1,15}$/.test(text) ? askedAtMs - Number(text) : null;
}
