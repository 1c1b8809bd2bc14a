import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { ChannelConfiguration } from '../src/configuration/channel.ts';
import { requireTransition } from '../src/configuration/maintenance.ts';
import { applyUpdate, parseUpdatedConfiguration } from '../src/configuration/update.ts';
import { config, consensusType, raftMetadata } from '../src/configuration/values.ts';
import { InvalidConfiguration, Rejected } from '../src/errors.ts';
import { configUpdateEnvelope, envelope, payload } from '../src/messages.ts';
import { channelGroup, makeOrganization, value } from './support/network.ts';
import { edit, withValue } from './support/random-updates.ts';

/**
 * Updates that were applied in sequence to a channel of three Fabric 2.5.5 orderers. The accepted
 * ones changed it.
 */
interface Vectors {
  readonly channel: string;
  readonly configuration: string;
  readonly updates: readonly {
    readonly name: string;
    readonly update: string;
    readonly isAccepted: boolean;
  }[];
}

const path = new URL('../../../../test/vectors/fabric-transitions.json', import.meta.url);
const vectors: Vectors = JSON.parse(readFileSync(path, 'utf8'));
let current = new ChannelConfiguration(
  vectors.channel,
  Buffer.from(vectors.configuration, 'base64'),
);

beforeAll(() => {
  // New consenters need certificates that are valid today.
  vi.useFakeTimers({ now: new Date('2027-01-01'), toFake: ['Date'] });
});
afterAll(() => {
  vi.useRealTimers();
});

test.each(vectors.updates)(
  'an update is accepted or rejected just as a real orderer does: $name',
  ({ update, isAccepted }) => {
    const sent = envelope.read(Buffer.from(update, 'base64'));
    const next = parseUpdatedConfiguration(current, applyUpdate(current, sent));
    const { update: change } = configUpdateEnvelope.read(payload.read(sent.payload).data);
    const judge = (): void => requireTransition(current, next, change);
    if (isAccepted) {
      judge();
      current = next;
    } else expect(judge).toThrow(Rejected);
  },
);

test('removing all consenters is rejected, because Fabric orderers would then stop', () => {
  const root = channelGroup({ orderers: [makeOrganization('OrdererMSP')], applications: [] });
  const ordered = (metadata: Buffer): ChannelConfiguration => {
    const consensus = value(consensusType.write({ type: 'etcdraft', metadata }));
    const group = edit(root, ['Orderer'], withValue('ConsensusType', consensus));
    return new ChannelConfiguration('trial', config.write({ group }));
  };
  const certificate = Buffer.from('any');
  const consenter = { clientTlsCertificate: certificate, serverTlsCertificate: certificate };
  const one = raftMetadata.write({ consenters: [{ host: 'orderer1', port: 7050, ...consenter }] });
  const remove = (): void => requireTransition(ordered(one), ordered(Buffer.alloc(0)), one);
  expect(remove).toThrow(InvalidConfiguration);
});
