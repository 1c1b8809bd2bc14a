/**
 * A process that sends every kind of hostile message in turn, at a given rate, until it is killed.
 *
 *   node hostile-client.js '{"server", "seed", "inbox", "channel", "orderers", "victimInbox", "perSecond"}'
 */
import { connect, type MsgHdrs, type NatsConnection, nkeyAuthenticator } from 'nats';
import { type HostileMessage, hostileKinds } from './hostile-messages.ts';

export interface HostileClientOptions {
  readonly server: string;
  readonly seed: string;
  readonly inbox: string;
  readonly channel: string;
  readonly orderers: readonly string[];
  readonly victimInbox: string;
  readonly perSecond: number;
}

const BURST_MS = 20;

export function connectHostile(
  options: Pick<HostileClientOptions, 'server' | 'seed' | 'inbox'>,
): Promise<NatsConnection> {
  return connect({
    servers: options.server,
    authenticator: nkeyAuthenticator(new TextEncoder().encode(options.seed)),
    inboxPrefix: options.inbox,
    maxReconnectAttempts: -1,
    reconnectTimeWait: 50,
  });
}

/** The NATS client sends whatever `encode` returns, so the headers can be malformed. */
export function publishHostile(nats: NatsConnection, message: HostileMessage): void {
  const { subject, payload, reply, headers } = message;
  nats.publish(subject, payload, {
    ...(reply !== undefined && { reply }),
    ...(headers !== undefined && { headers: { encode: () => headers } as unknown as MsgHdrs }),
  });
}

/** Acknowledges every message, which keeps the hostile client's streams and reads open. */
function acknowledgeAll(nats: NatsConnection, inbox: string): void {
  nats.subscribe(`${inbox}.>`, {
    callback: (error, message) => {
      if (error === null && message.reply) message.respond();
    },
  });
}

async function run(options: HostileClientOptions): Promise<void> {
  const nats = await connectHostile(options);
  acknowledgeAll(nats, options.inbox);
  const { channel, orderers, victimInbox, inbox: ownInbox, perSecond } = options;
  let sent = 0;
  setInterval(() => {
    const due = Math.round((perSecond * BURST_MS) / 1000);
    for (let each = 0; each < due; each++, sent++) {
      const kind = hostileKinds[sent % hostileKinds.length]!;
      const orderer = orderers[sent % orderers.length]!;
      publishHostile(nats, kind.message({ channel, orderer, victimInbox, ownInbox }, sent));
    }
  }, BURST_MS);
}

const [, program, text] = process.argv;
if (program !== undefined && /hostile-client\.[jt]s$/.test(program) && text !== undefined) {
  await run(JSON.parse(text) as HostileClientOptions);
}
