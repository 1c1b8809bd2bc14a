import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { denialOf } from '../src/adapter/requests.ts';
import { sha256 } from '../src/blocks.ts';
import { ChannelConfiguration } from '../src/configuration/channel.ts';
import { applyUpdate, parseUpdatedConfiguration } from '../src/configuration/update.ts';
import { readEnvelope } from '../src/envelopes.ts';
import { Rejected } from '../src/errors.ts';
import { envelope, headerTypes } from '../src/messages.ts';

/** Envelopes that were sent to a Fabric 3.1.4 orderer, each in a new channel. Bytes are base64. */
interface Vectors {
  readonly configurations: readonly string[];
  readonly cases: readonly {
    readonly name: string;
    readonly configuration: number;
    readonly envelope: string;
    /** `accepted`, `rejected`, or the hash of the configuration that an update produced. */
    readonly fabric: string;
    /** Present if Fabric accepts the envelope, but adapters reject it on purpose. */
    readonly isUnsupported?: true;
  }[];
}

const path = new URL('../../../../test/vectors/fabric-v3.json', import.meta.url);
const { configurations, cases }: Vectors = JSON.parse(readFileSync(path, 'utf8'));

function evaluate(configuration: Buffer, bytes: Buffer): string {
  const { channelId, signed, type } = readEnvelope(bytes);
  const current = new ChannelConfiguration(channelId, configuration);
  if (denialOf(current, 'Writers', signed) !== null) return 'rejected';
  if (type !== headerTypes.configUpdate) return 'accepted';
  try {
    const next = applyUpdate(current, envelope.read(bytes));
    parseUpdatedConfiguration(current, next);
    return sha256(next).toString('hex');
  } catch (error) {
    if (error instanceof Rejected) return 'rejected';
    throw error;
  }
}

test.each(cases)('agrees with Fabric 3.1, or is stricter on purpose: $name', (each) => {
  const configuration = Buffer.from(configurations[each.configuration]!, 'base64');
  const result = evaluate(configuration, Buffer.from(each.envelope, 'base64'));
  expect(result).toBe(each.isUnsupported ? 'rejected' : each.fabric);
});
