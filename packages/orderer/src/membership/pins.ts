/**
 * Compares the channels in an orderer's configuration with those in its data directory.
 *
 * A pin specifies the genesis block that a channel must have. It never creates or deletes a
 * channel: differences are reported, and the data directory takes precedence.
 */
import { type Crypto, decodeGenesis, equalBytes, LedgerError } from '@cairn/ledger';
import type { Store } from '@cairn/store';
import { StartError } from '../errors.ts';
import type { Identity } from '../state/channel-record.ts';
import { mismatchedKeyIn } from './own-membership.ts';

export interface Pin {
  readonly name: string;
  readonly genesis: Uint8Array;
}

interface PinContext {
  readonly store: Store;
  readonly crypto: Crypto;
  readonly identity: Identity;
}

/**
 * Returns a warning for each channel that is only pinned or only on disk. Throws if a pin
 * contradicts the disk.
 */
export function checkPins(pins: readonly Pin[], context: PinContext): string[] {
  const warnings = pins.flatMap((pin) => whyMissing(pin, context) ?? []);
  for (const { name } of context.store.channels()) {
    if (pins.length === 0 || pins.some((pin) => pin.name === name)) continue;
    const text = `This data directory holds channel ${name}, which the configuration does not name: it is served anyway.`;
    warnings.push(text);
  }
  return warnings;
}

/** Returns a warning if the pinned channel is not in the data directory, and null if it is. */
function whyMissing(pin: Pin, { store, crypto, identity }: PinContext): string | null {
  const { name } = pin;
  const genesis = decodeGenesis(crypto, pin.genesis);
  if (genesis instanceof LedgerError) throw badGenesis(genesis.message);
  const { block, config } = genesis;
  if (store.hasLeft(block.hash)) {
    return `The configuration names channel ${name} with a block 0 that this orderer has left: delete the entry.`;
  }
  const { channel } = config;
  if (channel !== name) throw badGenesis(`it belongs to channel ${channel}, not to ${name}`);
  const held = store.channels().find((catalogEntry) => catalogEntry.name === name);
  if (held === undefined) {
    const missing = `The configuration names channel ${name}, but this data directory does not contain it. A configuration never creates a channel.`;
    const key = mismatchedKeyIn(config, identity);
    if (key === null) return missing;
    // This is only a warning: if the key was rotated after block 0, this orderer will receive the
    // channel from the other members.
    return `${missing} Its block 0 lists this orderer with the key ${key}, but the signing seed here belongs to ${identity.publicKey}: unless the key was replaced, give the orderer its own seed.`;
  }
  if (equalBytes(block.hash, held.channelId)) return null;
  throw badGenesis(
    `this data directory holds a different channel named ${name}; use the original genesis file`,
  );
}

function badGenesis(why: string): StartError {
  return new StartError('BAD_GENESIS', `The genesis file cannot be used: ${why}.`);
}
