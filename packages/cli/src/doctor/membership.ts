/**
 * Compares an orderer with the current members of its channels. Members and keys change, so the
 * genesis block is used only if neither the channel nor a local data directory has newer settings.
 */
import type { Configuration } from '@cairn/client';
import {
  type Connection,
  forEachConcurrently,
  publicKeyOf,
  readChannelState,
  readGenesisConfig,
  readStoredConfigs,
} from '@cairn/cluster';
import type { OrdererConfig } from '@cairn/daemon/config';
import type { ChannelConfig, Member } from '@cairn/ledger';
import { CommandError } from '@cairn/toolkit';
import { type Finding, finding } from './finding.ts';

export interface KnownSettings extends Pick<Configuration, 'block' | 'config' | 'confirmed'> {
  /** A running orderer, a stopped orderer's data directory, or a genesis file. */
  readonly origin: 'reply' | 'data' | 'genesis';
}

export type SettingsByChannel = ReadonlyMap<string, KnownSettings>;

const CONCURRENT_QUERIES = 32;

/** Omits the channels that do not respond, which the checks of the cluster report. */
export async function querySettings(
  connection: Connection,
  channels: readonly string[],
): Promise<KnownSettings[]> {
  const found: KnownSettings[] = [];
  let failuresInARow = 0;
  const query = async (name: string): Promise<void> => {
    // A stopped cluster must not cost one timeout for each of its channels.
    if (failuresInARow >= CONCURRENT_QUERIES) return;
    const state = await readChannelState(name, connection, { waitMs: 0 });
    const confirmed = state.kind === 'confirmed';
    failuresInARow = confirmed ? 0 : failuresInARow + 1;
    if (state.kind !== 'unknown')
      found.push({ block: state.block, config: state.config, confirmed, origin: 'reply' });
  };
  await forEachConcurrently(channels, query, CONCURRENT_QUERIES);
  return found;
}

/** Returns each channel's settings as its leader confirmed them, or else the newest that are known. */
export async function findNewestSettings(
  queried: readonly KnownSettings[],
  orderers: readonly OrdererConfig[],
  savedGenesisFiles: readonly string[],
): Promise<SettingsByChannel> {
  const newest = new Map<string, KnownSettings>(queried.map((each) => [each.config.channel, each]));
  const consider = (
    block: number,
    config: ChannelConfig,
    origin: KnownSettings['origin'],
  ): void => {
    const known = newest.get(config.channel);
    if (known !== undefined && (known.confirmed || known.block >= block)) return;
    newest.set(config.channel, { block, config, confirmed: false, origin });
  };
  for (const { directory } of orderers) {
    // The check of the data directory reports one that is in use or unreadable.
    const stored = await readStoredConfigs(directory).catch(() => null);
    for (const { number, config, isForked } of stored ?? [])
      if (!isForked) consider(number, config, 'data');
  }
  const pinned = orderers.flatMap(({ channels }) => channels.map(({ genesis }) => genesis));
  for (const path of new Set([...pinned, ...savedGenesisFiles])) {
    const genesis = genesisIn(path);
    if (typeof genesis !== 'string') consider(0, genesis, 'genesis');
  }
  return newest;
}

/** Returns the configuration in a genesis file, or an error message if the file is invalid. */
function genesisIn(path: string): ChannelConfig | string {
  try {
    return readGenesisConfig(path);
  } catch (error) {
    if (error instanceof CommandError) return error.message;
    throw error;
  }
}

const findMember = ({ config }: KnownSettings, name: string): Member | undefined =>
  config.removed ? undefined : config.members.find((member) => member.name === name);

/** Returns the channels that the orderer's data directory should hold. */
export function expectedChannels(
  { name, channels }: OrdererConfig,
  settings: SettingsByChannel,
): string[] {
  const listed = [...settings].flatMap(([channel, known]) =>
    findMember(known, name) ? channel : [],
  );
  const pinned = channels.flatMap((pin) => (settings.get(pin.name)?.confirmed ? [] : pin.name));
  return [...new Set([...pinned, ...listed])].sort();
}

/** Reports on each channel in the orderer's configuration, and on a wrong key in any other channel. */
export function examineMembership(
  { name, keys, channels }: OrdererConfig,
  settings: SettingsByChannel,
  isRunning: boolean,
): Finding[] {
  const own = { name, key: publicKeyOf(keys.signingSeedFile), isRunning };
  const ofPinned = channels.map(
    (pin) => checkGenesisFile(name, pin) ?? checkMember(own, settings.get(pin.name)!),
  );
  const ofOthers = [...settings]
    .filter(
      ([channel, { origin }]) =>
        origin !== 'genesis' && !channels.some((pin) => pin.name === channel),
    )
    .map(([, known]) => checkMember(own, known));
  return [...ofPinned, ...ofOthers.filter(({ state }) => state !== 'ok')];
}

function checkGenesisFile(orderer: string, pin: OrdererConfig['channels'][number]): Finding | null {
  const subject = `${orderer}, ${pin.name}`;
  const genesis = genesisIn(pin.genesis);
  if (typeof genesis === 'string') {
    return finding('genesis', subject, 'problem', genesis, 'Copy the original genesis file again.');
  }
  if (genesis.channel === pin.name) return null;
  const text = `${pin.genesis} is the genesis block of ${genesis.channel}, not of ${pin.name}.`;
  const remedy =
    'Fix the channel name or the file path. A genesis file is named after its channel.';
  return finding('genesis', subject, 'problem', text, remedy);
}

function checkMember(
  {
    name,
    key,
    isRunning,
  }: { readonly name: string; readonly key: string; readonly isRunning: boolean },
  known: KnownSettings,
): Finding {
  const { confirmed, block, config, origin } = known;
  const { channel } = config;
  const subject = `${name}, ${channel}`;
  const older = block === 0 ? 'genesis block' : 'last known configuration';
  const source = `${confirmed ? 'current configuration' : older} of ${channel}`;
  const member = findMember(known, name);
  if (member?.key === key) {
    return finding(
      'genesis',
      subject,
      'ok',
      `The ${source} lists it as a ${member.role} with this key.`,
    );
  }
  // A running orderer locks its data directory, which may hold newer settings.
  if (!confirmed && (member === undefined || (isRunning && origin !== 'reply'))) {
    const text =
      'The genesis file is valid. Membership was not checked, because no leader responded.';
    return finding('genesis', subject, 'ok', text);
  }
  // The entry is also the owner's consent, which may precede or outlast the membership.
  if (member === undefined)
    return finding('genesis', subject, 'ok', `It is not currently a member of ${channel}.`);
  const condition = confirmed ? '' : ' unless the key was replaced since';
  const text = `${name} signs as ${key}, but the ${source} has the key ${member.key}, so the other members reject its messages${condition}.`;
  const remedy = `Restore its signing key. If the key is lost, add a new orderer, and run "cairn member replace ${name} NEW -c ${channel}".`;
  return finding('genesis', subject, 'problem', text, remedy);
}
