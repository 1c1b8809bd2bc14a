/** Computes the rate and ETA of members that are catching up, from recent cluster statuses. */
import type { ChannelStatus, ClusterStatus, MemberStatus } from '@cairn/client/administration';
import { hasProblem, isCatchingUp } from '@cairn/client/internal';
import { formatNumber } from '@cairn/toolkit';
import { catchUpMsLeft, seedingAdvice } from '@cairn/transport';
import { columns } from './terminal/present.ts';
import { formatTimeLeft } from './terminal/progress.ts';
import { paint } from './terminal/terminal.ts';

interface Sample {
  readonly atMs: number;
  readonly channels: readonly ChannelStatus[];
}

interface Speed {
  readonly cells: readonly string[];
  readonly msLeft: number | null;
}

const SPEED_WINDOW_MS = 5_000;
const BAR_LENGTH = 16;

export const membersCatchingUp = (status: ChannelStatus): MemberStatus[] =>
  status.members.filter(
    (member) => isCatchingUp(status, member) && !hasProblem(status, member.name, 'BLOCK_REJECTED'),
  );

export class CatchUpTracker {
  #samples: readonly Sample[] = [];

  add({ channels }: ClusterStatus, atMs: number): void {
    const recent = this.#samples.filter((sample) => atMs - sample.atMs <= SPEED_WINDOW_MS);
    this.#samples = [...recent, { atMs, channels }];
  }

  view(status: ChannelStatus): readonly string[] {
    const { channel, height } = status;
    const advice = new Set<string>();
    const rows = membersCatchingUp(status).map((member) => {
      const share = (member.height ?? 0) / height;
      const done = Math.floor(share * BAR_LENGTH);
      const bar = `${'█'.repeat(done)}${'░'.repeat(BAR_LENGTH - done)}`;
      const progress = [paint('cyan', bar), `${Math.floor(share * 100)} %`];
      const { cells, msLeft } = this.#speedOf(channel, member);
      const seeding = seedingAdvice(msLeft);
      if (seeding !== null) advice.add(`  ${seeding}`);
      return [`  ${member.name} catches up`, ...progress, ...cells];
    });
    return rows.length === 0 ? [] : [columns(rows), ...advice];
  }

  /** New blocks keep arriving, so there is an ETA only while the lag is shrinking. */
  #speedOf(channel: string, { name, height, lag }: MemberStatus): Speed {
    const [first] = this.#samples;
    const elapsedMs = (this.#samples.at(-1)?.atMs ?? 0) - (first?.atMs ?? 0);
    const before = first?.channels
      .find((each) => each.channel === channel)
      ?.members.find((each) => each.name === name);
    if (elapsedMs <= 0 || before?.height == null || before.lag === null)
      return { cells: [], msLeft: null };
    const blocksPerSecond = ((height! - before.height) * 1_000) / elapsedMs;
    if (blocksPerSecond <= 0) return { cells: ['waiting for blocks'], msLeft: null };
    const speed = `${formatNumber(Math.ceil(blocksPerSecond))} blocks/s`;
    const msLeft = catchUpMsLeft({ lag: before.lag, atMs: 0 }, { lag: lag!, atMs: elapsedMs });
    return {
      cells: [speed, msLeft === null ? 'not getting closer' : formatTimeLeft(msLeft)],
      msLeft,
    };
  }
}
