/** Mutants that an application would notice: lost progress, stale reads and gaps in streams. */
import type { Mutant } from './mutant.ts';

const slow = { expects: ['progress'], profile: 'liveness' };
const stale = { expects: ['model'], profile: 'liveness' };
const gap = { expects: ['model'], profile: 'client' };

export const applicationMutants: readonly Mutant[] = [
  {
    ...slow,
    name: 'quorum check restarted at each tick',
    does: 'a retransmission discards the quorum check that callers are waiting for',
    file: 'packages/orderer/src/state/quorum-checks.ts',
    find: 'if (this.#rounds.length > 0) this.#startRound();',
    replace: `if (this.#rounds.length === 0) return;
      this.#queued.push(...this.#rounds.splice(0).flatMap(({ callers }) => callers));
      this.#startRound();`,
  },
  {
    ...slow,
    name: 'distant leader abandoned',
    does: 'a follower waits only 500 ms for the leader to confirm a read',
    file: 'packages/orderer/src/read/linearizable-reads.ts',
    find: 'timeoutMs: elections * peers.electionTimeoutMs',
    replace: 'timeoutMs: (elections * peers.electionTimeoutMs) / 6',
  },
  {
    ...slow,
    name: 'late reply to a read dropped',
    does: 'the retry of a read cancels its earlier attempts',
    file: 'packages/client/src/retry/retry.ts',
    find: '#hedge(): void {',
    replace:
      '#hedge(): void { for (const open of this.#open.keys()) open.cancel(); this.#open.clear();',
  },
  {
    ...slow,
    name: 'download taken for silence',
    does: 'a block is requested again while it is still arriving',
    file: 'packages/client/src/routing/discovery.ts',
    find: 'bus.ping === undefined ? done() : bus.ping(done);',
    replace: 'done();',
  },
  {
    ...slow,
    name: 'slow stream restarted',
    does: 'a stream is restarted while a large block is still arriving',
    file: 'packages/client/src/stream/delivery.ts',
    find: 'this.#source.ports.connection.afterSilence(',
    replace: 'this.#source.ports.clock.after(',
  },
  {
    ...slow,
    name: 'late receipt dropped',
    does: 'a submission attempt expires while it is still being uploaded',
    file: 'packages/client/src/submit/frame-sender.ts',
    find: '{ timeoutMs: openMs, headers }',
    replace: '{ timeoutMs, headers }',
  },
  {
    ...slow,
    name: 'slow member not avoided',
    does: 'reads keep going to a slow member',
    file: 'packages/client/src/routing/read-route.ts',
    find: 'detour.untilMs ? detour : null;',
    replace: '0 ? detour : null;',
  },
  {
    ...slow,
    name: 'retry sent to any member',
    does: 'every retry of a read can reach the same faulty member',
    file: 'packages/client/src/retry/retry.ts',
    find: 'if (this.#isAlternativeNext) return detour.route.alternative;',
    replace: '',
  },
  {
    ...slow,
    name: 'stream kept by a stalled follower',
    does: 'a follower whose disk has stalled keeps sending heartbeats instead of blocks',
    file: 'packages/orderer/src/read/deliver.ts',
    find: 'isDiskHung && !isLeader',
    replace: 'false',
  },
  {
    ...slow,
    name: 'key reads limited to three seconds',
    does: 'an update gives up on reads that are making progress',
    file: 'packages/client/src/keys/update-reads.ts',
    find: 'timeoutMs: remainingMsOf(calls)',
    replace: 'timeoutMs: 3_000',
  },
  {
    ...slow,
    name: 'distant updater starved',
    does: 'an update that keeps losing never reserves its keys',
    file: 'packages/client/src/keys/update-batch.ts',
    find: 'if (!this.#isOverdue) return null;',
    replace: 'if (this.#calls.size >= 0) return null;',
  },
  {
    name: 'retries without a budget',
    does: 'every waiting call polls by itself, so a restart of many channels causes a storm',
    file: 'packages/client/src/flow-control/budget.ts',
    find: 'this.#tokens--;',
    replace: '',
    expects: ['scenario'],
    scenario: 'restart storm',
  },
  {
    name: 'reply of the leader shared with a later read',
    does: 'a follower answers a read with the reply to a request that it sent before the read',
    file: 'packages/orderer/src/read/linearizable-reads.ts',
    find: 'this.#queued.push(...callbacks);',
    replace: '(this.#requests.at(-1)!.callbacks as LeaderStateCallback[]).push(...callbacks);',
    expects: ['scenario'],
    scenario: 'height in transit',
  },
  {
    ...stale,
    name: 'height shared with a later call',
    does: 'a call joins a request that was sent before the call began',
    file: 'packages/client/src/read/reader.ts',
    find: 'async height(deadline: Deadline): Promise<number> { return (await this.#confirmedInfo(deadline)).height;',
    replace: `#pending: Promise<InfoReply> | null = null;
      async height(deadline: Deadline): Promise<number> {
        this.#pending ??= this.#confirmedInfo(deadline).finally(() => { this.#pending = null; });
        return (await this.#pending).height;`,
  },
  {
    ...gap,
    name: 'position without its hash',
    does: 'a resumed stream continues after a recovery has discarded its position',
    file: 'packages/client/src/stream/channel-streams.ts',
    find: 'return start === 0 ? null : { number, hash };',
    replace: 'return null;',
  },
  {
    ...gap,
    name: 'start by the clock of the client',
    does: "a stream compares the client's clock with block timestamps to find its start",
    file: 'packages/client/src/stream/channel-streams.ts',
    find: 'return term > known.term || timestampMs >= beganMs;',
    replace: 'return timestampMs >= beganMs - leaderNowMs + this.ports.clock.wallMs();',
  },
];
