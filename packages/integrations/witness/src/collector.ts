/**
 * Collects the cosignatures of outside witnesses for one channel.
 *
 *   <channel>-<channel id>-<history>.cosigned   the latest witnessed checkpoint of each origin
 *
 * Invariants: a checkpoint is served only after it has met the quorum and is on disk. All witnesses
 * receive the same checkpoint, and no witness is awaited once the quorum is met. Later cosignatures are
 * added to the checkpoint. Until a checkpoint meets the quorum, the previous one is served, even after a
 * restart, and the last checkpoint of each earlier origin is served too.
 */
import { join } from 'node:path';
import type { TreeSource } from '@cairn/client/internal';
import {
  assert,
  type Cosignature,
  checkPolicy,
  equalBytes,
  formatNote,
  LedgerError,
  noteSignatureOf,
  type Policy,
  parseCheckpoint,
  quorumTimeS,
  type SignedCheckpoint,
  type Signer,
  signAsLog,
  utf8Decode,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { writeFile } from '@cairn/platform/files';
import { formatCount, listFileStems, readFileOrFail } from '@cairn/toolkit';
import { OutsideWitness, type OutsideWitnessOptions, type Problem } from './outside-witness.ts';
import { historyHashOf } from './witnessed-channel.ts';

export interface CollectorEvent {
  readonly event: 'witnessProblem' | 'witnessRecovered' | 'previousOrigin' | 'damaged';
  readonly message: string;
  readonly [detail: string]: unknown;
}

export interface CollectorOptions extends OutsideWitnessOptions {
  readonly directory: string;
  /** `<channel>-<channel id>`, with which the names of the channel's files start. */
  readonly stem: string;
  readonly policy: Policy;
  readonly logKey: Signer;
  /** Reports a change of status. */
  readonly report: (event: CollectorEvent) => void;
}

/** The attempt to get one checkpoint witnessed. */
interface Round {
  readonly startedAtMs: number;
  /** The checkpoint with the log key's signature only, because witnesses limit request sizes. */
  readonly request: SignedCheckpoint;
  readonly cosignatures: Map<OutsideWitness, Cosignature>;
  /** The same checkpoint with the latest signatures of the voters. */
  verified: SignedCheckpoint;
}

/** An idle channel is witnessed this often, which shows that it has not grown in the meantime. */
const REFRESH_MS = 3_600_000;
const EXTENSION = '.cosigned';

export class Collector {
  readonly #options: CollectorOptions;
  readonly #witnesses: readonly OutsideWitness[];
  /** The checkpoints from before a recovery, and whether the current tree extends them. */
  readonly #previous = new Map<SignedCheckpoint, boolean | null>();
  /** Reported later, because the first event of the command must be its address. */
  readonly #damage: string[] = [];
  #witnessed: SignedCheckpoint | null = null;
  #round: Round | null = null;
  #hadQuorum = false;
  #isClosed = false;

  constructor(options: CollectorOptions) {
    const { directory, stem, policy, registration } = options;
    this.#options = options;
    this.#witnesses = policy.witnesses.map((key) => new OutsideWitness(key, options));
    for (const name of listFileStems(directory, EXTENSION)) {
      if (!name.startsWith(`${stem}-`)) continue;
      const path = join(directory, `${name}${EXTENSION}`);
      const saved = parseCheckpoint(utf8Decode(readFileOrFail(path)) ?? '');
      if (saved instanceof LedgerError) {
        this.#damage.push(`${path} is not served: ${saved.message}.`);
      } else if (saved.origin !== registration.origin) {
        this.#previous.set(saved, null);
      } else if (!(checkPolicy(nodeCrypto, policy, saved) instanceof LedgerError)) {
        // The policy may have become stricter since the checkpoint was saved.
        this.#witnessed = saved;
      }
    }
  }

  /** The latest checkpoint of the current origin that has met the quorum. */
  get witnessed(): SignedCheckpoint | null {
    return this.#witnessed;
  }

  get previous(): SignedCheckpoint[] {
    return [...this.#previous.keys()];
  }

  get health() {
    return {
      witnesses: this.#witnesses.map(({ key: { label: name, url }, latest, problem }) => {
        return { name, url, size: null, timeMs: null, ...latest, problem };
      }),
      previousOrigins: [...this.#previous].map(([{ origin, size }, isExtended]) => {
        return { origin, size, isExtended };
      }),
    };
  }

  close(): void {
    this.#isClosed = true;
    for (const witness of this.#witnesses) witness.abort();
  }

  /**
   * Gets a checkpoint witnessed. The caller must have verified and saved it. Resolves to null as
   * soon as the quorum is met, or to the problem once every request has ended.
   */
  async collect(verified: SignedCheckpoint, source: TreeSource): Promise<Problem | null> {
    if (this.#isClosed) return null;
    for (const message of this.#damage.splice(0))
      this.#options.report({ event: 'damaged', message });
    const round = this.#roundFor(verified);
    const tree = source.remembering();
    const remaining = this.#witnesses.filter(
      (each) => each.isReady && !round.cosignatures.has(each),
    );
    await new Promise<unknown>((resolve, reject) => {
      // If saving a late cosignature fails, the next call saves again and reports the error.
      const publish = () => this.#publish(round) && resolve(null);
      const requests = remaining.map((witness) =>
        this.#requestCosignature(witness, round, tree).then(publish),
      );
      Promise.all(requests).then(resolve, reject);
      publish();
    });
    const hasQuorum = this.#hasQuorum(round);
    // A witness that is backing off may have recovered by now, and could restore the quorum.
    if (this.#hadQuorum && !hasQuorum) for (const each of this.#witnesses) each.resetBackoff();
    this.#hadQuorum = hasQuorum;
    await this.#compareOrigins(verified, tree);
    if (hasQuorum) return null;
    const missing = this.#witnesses.filter((each) => !round.cosignatures.has(each));
    const message = `The checkpoint of ${formatCount(verified.size, 'block')} does not meet the policy's quorum. It has no cosignature from ${missing.map(({ key }) => key.label).join(', ')}.`;
    return { code: 'NOT_WITNESSED', message };
  }

  #roundFor(verified: SignedCheckpoint): Round {
    const { clock, logKey, registration } = this.#options;
    assert(verified.origin === registration.origin, 'the log key signs only the listed origin');
    const last = this.#round;
    if (last?.request.text === verified.text && clock() - last.startedAtMs < REFRESH_MS) {
      last.verified = verified;
      return last;
    }
    const request = { ...verified, signatures: [signAsLog(nodeCrypto, logKey, verified)] };
    this.#round = { startedAtMs: clock(), request, cosignatures: new Map(), verified };
    return this.#round;
  }

  async #requestCosignature(
    witness: OutsideWitness,
    round: Round,
    tree: TreeSource,
  ): Promise<void> {
    const before = witness.problem;
    const cosignature = await witness.cosign(round.request, tree);
    if (cosignature !== null) round.cosignatures.set(witness, cosignature);
    const { problem, key } = witness;
    if (this.#isClosed || problem?.code === before?.code) return;
    const change: CollectorEvent = problem
      ? { event: 'witnessProblem', ...problem }
      : { event: 'witnessRecovered', message: `Witness ${key.label} is cosigning again.` };
    this.#options.report({ ...change, witness: key.label });
  }

  #hasQuorum({ cosignatures }: Round): boolean {
    return quorumTimeS(this.#options.policy, [...cosignatures.values()]) !== null;
  }

  /** Saves and then serves the checkpoint. Returns false if it is superseded or lacks a quorum. */
  #publish(round: Round): boolean {
    if (this.#isClosed || round !== this.#round || !this.#hasQuorum(round)) return false;
    const { directory, stem } = this.#options;
    const { verified, request, cosignatures } = round;
    const lines = [...cosignatures.values()].map((each) => noteSignatureOf(nodeCrypto, each));
    const signatures = [...request.signatures, ...verified.signatures, ...lines];
    const witnessed = { ...verified, signatures };
    const note = formatNote(witnessed);
    if (this.#witnessed !== null && formatNote(this.#witnessed) === note) return true;
    writeFile(join(directory, `${stem}-${historyHashOf(verified.origin)}${EXTENSION}`), note);
    this.#witnessed = witnessed;
    return true;
  }

  /** Witnesses treat each origin as a new log, so they cannot tell whether a recovery lost blocks. */
  async #compareOrigins(current: SignedCheckpoint, tree: TreeSource): Promise<void> {
    for (const [old, known] of this.#previous) {
      if (known !== null) continue;
      const prefix = old.size > current.size ? undefined : await tree.beginning(old.size, current);
      // The tiles were invalid. The next call tries again.
      if (prefix === null) continue;
      const isExtended = prefix !== undefined && equalBytes(prefix.root, old.root);
      this.#previous.set(old, isExtended);
      const blocks = `the ${formatCount(old.size, 'block')} that were witnessed under ${old.origin}`;
      const message = isExtended
        ? `The current history extends ${blocks}.`
        : `The current history does not extend ${blocks}. The recovery discarded witnessed blocks, so tell the auditors.`;
      const { origin, size } = old;
      this.#options.report({ event: 'previousOrigin', origin, size, isExtended, message });
    }
  }
}
