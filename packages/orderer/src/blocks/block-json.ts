/** Builds the JSON replies and events that contain a block or its header. */
import {
  type Block,
  type BlockHead,
  type BlockJsonContext,
  jsonOfBlock,
  jsonOfHeader,
  utf8,
} from '@cairn/ledger';

export const blockReply = (block: Block, naming: BlockJsonContext) => ({
  status: 200,
  block: jsonOfBlock(block, naming),
});

/** Encodes a header as a stream message or a channel event. */
export const encodeHeaderReply = (head: BlockHead, naming: BlockJsonContext): Uint8Array =>
  utf8(JSON.stringify({ status: 200, block: jsonOfHeader(head, naming) }));
