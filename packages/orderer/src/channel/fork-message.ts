/** Explains why a forked copy has stopped, and gives the next step. */
import type { InfoFence } from '@cairn/transport';
import type { ChannelProblem } from '../state/problem.ts';

export function describeFork(fence: InfoFence, orderer: string, channel: string): ChannelProblem {
  return { code: 'CHANNEL_FORKED', message: sentencesOf(fence, orderer, channel).join(' ') };
}

function sentencesOf(fence: InfoFence, orderer: string, channel: string): string[] {
  const { forkedAt, abandonedBlocks, recovery } = fence;
  const blocks = `${abandonedBlocks === 1 ? 'block' : 'blocks'}, starting at block ${forkedAt}.`;
  if (recovery?.isTied) {
    return [
      `The channel was also recovered on ${recovery.orderer}. Neither recovery knew of the other, so both histories have stopped.`,
      `This history has ${abandonedBlocks} separate ${blocks}`,
      `To continue it, run "cairn recover ${orderer} -c ${channel} --force".`,
    ];
  }
  const command = `run "cairn member add ${orderer} -c ${channel}".`;
  return [
    recovery === null
      ? 'The channel has continued with a different history.'
      : `The channel was recovered on ${recovery.orderer} at block ${recovery.block}.`,
    abandonedBlocks === 0
      ? `${orderer} has no abandoned blocks, but its Raft log differs. To rejoin, ${command}`
      : `${orderer} has ${abandonedBlocks} abandoned ${blocks} Their receipts are void. To set them aside and rejoin, ${command}`,
  ];
}
