/** Computes the rate and ETA of members that are catching up, from recent cluster statuses. */
import type { ChannelStatus, ClusterStatus, MemberStatus } from '@cairn/client/administration';
import { isCatchingUp } from '@cairn/client/internal';
import { formatNumber } from '@cairn/toolkit';
import { columns } from './terminal/present.ts';
import { formatTimeLeft } from './terminal/progress.ts';
import { paint } from './terminal/terminal.ts';

interface Sample {
  readonly atMs: number;
  readonly channels: readonly ChannelStatus[];
}

const SPEED_WINDOW_MS = 5_000;
const BAR_LENGTH = 16;

export const membersCatchingUp = (status: ChannelStatus): MemberStatus[] =>
  status.members.filter((member) => isCatchingUp(status, member));

export class CatchUpTracker {
  #samples: readonly Sample[] = [];

  add({ channels }: ClusterStatus, atMs: number): void {
    const recent = this.#samples.filter((sample) => atMs - sample.atMs <= SPEED_WINDOW_MS);
    this.#samples = [...recent, { atMs, channels }];
  }

  view(status: ChannelStatus): readonly string[] {
    const { channel, height } = status;
    const rows = membersCatchingUp(status).map((member) => {
      const share = (member.height ?? 0) / height;
      const done = Math.floor(share * BAR_LENGTH);
      const bar = `${'█'.repeat(done)}${'░'.repeat(BAR_LENGTH - done)}`;
      const progress = [paint('cyan', bar), `${Math.floor(share * 100)} %`];
      return [`  ${member.name} catches up`, ...progress, ...this.#speedOf(channel, member)];
    });
    return rows.length === 0 ? [] : [columns(rows)];
  }

  /** New blocks keep arriving, so there is an ETA only while the lag is shrinking. */
  #speedOf(channel: string, { name, height, lag }: MemberStatus): string[] {
    const [first] = this.#samples;
    const elapsedMs = (this.#samples.at(-1)?.atMs ?? 0) - (first?.atMs ?? 0);
    const before = first?.channels
      .find((each) => each.channel === channel)
      ?.members.find((each) => each.name === name);
    if (elapsedMs <= 0 || before?.height == null || before.lag === null) return [];
    const blocksPerSecond = ((height! - before.height) * 1_000) / elapsedMs;
    if (blocksPerSecond <= 0) return ['waiting for blocks'];
    const speed = `${formatNumber(Math.ceil(blocksPerSecond))} blocks/s`;
    const caughtUpPerMs = (before.lag - lag!) / elapsedMs;
    return [speed, caughtUpPerMs > 0 ? formatTimeLeft(lag! / caughtUpPerMs) : 'not getting closer'];
  }
}
