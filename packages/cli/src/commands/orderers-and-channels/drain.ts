/** `cairn orderer drain` and `undrain`: move leadership off an orderer, and allow it back. */

import { setTimeout as sleep } from 'node:timers/promises';
import { requestFrom, waitForElections } from '@cairn/cluster';
import { exitCodes } from '@cairn/platform';
import { cairnError, type DrainReply } from '@cairn/transport';
import { z } from 'zod';
import { defineCommand } from '../../framework/command.ts';
import type { ConnectedSession } from '../../framework/connection.ts';
import { withAdministration } from '../../framework/connection.ts';
import { connectionOptions, ordererArgument } from '../../framework/options.ts';
import { tick } from '../../terminal/present.ts';

const schema = z.object({ orderer: ordererArgument, ...connectionOptions });

const POLL_MS = 100;

async function requestDrain(
  verb: 'drain' | 'undrain',
  session: ConnectedSession<z.output<typeof schema>>,
): Promise<DrainReply> {
  const { orderer, timeoutMs } = session.input;
  const deadlineMs = performance.now() + timeoutMs;
  const led = new Set<string>();
  for (;;) {
    const reply = (await requestFrom(orderer, verb, {}, session.patient)) as DrainReply | null;
    if (!Array.isArray(reply?.leads)) {
      throw cairnError('BAD_REPLY', {
        message: `The reply for ${orderer} is not from an orderer.`,
      });
    }
    if (verb === 'undrain') return reply;
    if (reply.leads.length === 0) {
      const elections = Array.from(led, (channel) => ({ channel }));
      await waitForElections(elections, session, session.signal);
      return reply;
    }
    if (performance.now() > deadlineMs) return reply;
    for (const channel of reply.leads) led.add(channel);
    await sleep(POLL_MS, undefined, { signal: session.signal });
  }
}

export const drainCommand = defineCommand({
  name: 'orderer drain',
  formerly: 'drain',
  summary: 'Move leadership off an orderer before maintenance',
  examples: {
    'cairn orderer drain orderer3':
      'wait until it leads no channel; it still votes and stores blocks',
    'cairn orderer drain orderer3 --json':
      'exit with code 4 if it still leads a channel that no other orderer can take over',
    'cairn orderer undrain orderer3': 'let it lead again; a restart has the same effect',
  },
  schema,
  run: async (input, session) => {
    const { orderer } = input;
    const json = await withAdministration(input, session, (open) => requestDrain('drain', open));
    if (json.leads.length === 0) {
      return { json, text: `${tick} ${orderer} is drained: it leads no channel.` };
    }
    const names = json.leads.join(', ');
    const reason =
      json.stays.length > 0
        ? 'no other voter can take over. Start the other members first, or run "cairn status" to find those that are behind'
        : 'a transfer has not finished yet. Repeat the command';
    const note = `${orderer} is drained but still leads ${names}, because ${reason}.`;
    return { json, notes: [note], exitCode: exitCodes.unavailable };
  },
});

export const undrainCommand = defineCommand({
  name: 'orderer undrain',
  formerly: 'undrain',
  summary: 'Let an orderer lead again after "cairn orderer drain"',
  examples: {
    'cairn orderer undrain orderer3':
      'let it lead its share of the channels again within a minute or two',
    'cairn orderer undrain orderer3 --json': 'print the result as JSON',
    'cairn status': 'show the orderers that are still drained',
  },
  schema,
  run: async (input, session) => {
    const json = await withAdministration(input, session, (open) => requestDrain('undrain', open));
    return { json, text: `${tick} ${input.orderer} can lead again.` };
  },
});
