/** A channel whose voters changed without the old voters' signatures, as after `cairn recover`. */
import { LightClient } from '@cairn/client/verification';
import { utf8 } from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import { answersOf, ModelChannel, type Serve } from './model-channel.ts';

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
    request.startsWith('handover') ? null : answersOf(channel)(request);
  const light = new LightClient({
    genesis: channel.genesis,
    checkpoint: channel.checkpoint().text,
    crypto,
    now: () => channel.timeS * 1000,
    fetch: async (request) => {
      const answer = silent(request);
      return typeof answer === 'string' ? utf8(answer) : answer;
    },
  });
  await light.update();
  return { channel, silent, state: light.state };
}
