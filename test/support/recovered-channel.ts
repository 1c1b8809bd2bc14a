/** A channel whose voters changed without the old voters' signatures, as after `cairn recover`. */
import { LightClient } from '@cairn/client/verification';
import { utf8 } from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import { ModelChannel, repliesOf, type Serve } from './model-channel.ts';

export async function channelWithoutHandover() {
  const channel = new ModelChannel();
  channel.timeS = Math.floor(Date.now() / 1000);
  channel.exchange([
    [4, 0],
    [5, 0],
    [6, 0],
  ]);
  channel.grow(3);
  const silent: Serve = (request) =>
    request.startsWith('handover') ? null : repliesOf(channel)(request);
  const light = new LightClient({
    genesis: channel.genesis,
    checkpoint: channel.checkpoint().text,
    crypto,
    now: () => channel.timeS * 1000,
    fetch: async (request) => {
      const reply = silent(request);
      return typeof reply === 'string' ? utf8(reply) : reply;
    },
  });
  await light.update();
  return { channel, silent, state: light.state };
}
