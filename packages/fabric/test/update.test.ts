import { readFileSync } from 'node:fs';
import { describe, expect, test, vi } from 'vitest';
import { sha256 } from '../src/blocks.ts';
import { ChannelConfiguration } from '../src/configuration/channel.ts';
import { applyUpdate, parseUpdatedConfiguration } from '../src/configuration/update.ts';
import { config, configUpdate } from '../src/configuration/values.ts';
import { Rejected } from '../src/errors.ts';
import { configUpdateEnvelope, envelope, headerTypes } from '../src/messages.ts';
import { channelGroup, group, makeOrganization, signedEnvelope, value } from './support/network.ts';
import { makeCast, randomUpdate, seeded } from './support/random-updates.ts';

/** Made by `randomUpdate`, and given to Fabric 2.5.5. `result`: the hash of the next configuration. */
interface Vectors {
  readonly channel: string;
  readonly configuration: string;
  readonly updates: readonly { readonly update: string; readonly result: string | null }[];
}

const path = new URL('../../../test/vectors/fabric-updates.json', import.meta.url);
const vectors: Vectors = JSON.parse(readFileSync(path, 'utf8'));
const current = new ChannelConfiguration(
  vectors.channel,
  Buffer.from(vectors.configuration, 'base64'),
);

/** Null if it is refused. */
function next(before: ChannelConfiguration, update: Buffer): ChannelConfiguration | null {
  try {
    return parseUpdatedConfiguration(before, applyUpdate(before, envelope.read(update)));
  } catch (error) {
    if (error instanceof Rejected) return null;
    throw error;
  }
}

describe('the configuration that follows from an update', () => {
  test.each(vectors.updates)('is that of a real orderer: $result', ({ update, result }) => {
    const found = next(current, Buffer.from(update, 'base64'));
    expect(found && sha256(config.write(found.config)).toString('hex')).toBe(result);
  });

  test('is valid or refused with a sentence, whatever is changed', () => {
    const random = seeded(1);
    const cast = makeCast();
    const [orderers, ...applications] = cast.organizations;
    const root = channelGroup({ orderers: [orderers!], applications });
    let configuration = new ChannelConfiguration('trial', config.write({ group: root }));
    let accepted = 0;
    for (let count = 0; count < 150; count++) {
      const { group } = configuration.config;
      const found = next(configuration, randomUpdate(random, cast, 'trial', group));
      if (found === null) continue;
      expect(found.config.sequence).toBe(configuration.config.sequence + 1n);
      configuration = found;
      accepted++;
    }
    expect(accepted).toBeGreaterThan(10);
  });
});

test('does not copy an update for each signature that has no known creator', () => {
  const { channel: channelId } = vectors;
  const writeSet = group({ values: new Map([['Large', value(Buffer.alloc(100_000))]]) });
  const update = configUpdate.write({ channelId, writeSet });
  const empty = { signatureHeader: Buffer.alloc(0), signature: Buffer.alloc(0) };
  const data = configUpdateEnvelope.write({ update, signatures: Array(1_000).fill(empty) });
  const { admin } = makeOrganization('Other').members;
  const bytes = signedEnvelope(admin, { type: headerTypes.configUpdate, channelId, data });
  const concat = vi.spyOn(Buffer, 'concat');
  expect(next(current, bytes)).toBeNull();
  const copies = concat.mock.results.filter(({ value }) => value.length >= update.length);
  concat.mockRestore();
  expect(copies).toHaveLength(0);
});
