/**
 * The config update checks that Fabric's orderers perform but its peers do not. An update that
 * enters or leaves maintenance mode must change nothing else, and the etcdraft settings must remain
 * usable.
 */

import { require } from '../errors.ts';
import type { Decoded } from '../protobuf.ts';
import { readCertificate } from '../x509/certificate.ts';
import { chainsOf, purposes } from '../x509/chains.ts';
import { type ChannelConfiguration, isPositiveDuration } from './channel.ts';
import { configUpdate, raftMetadata } from './values.ts';

/** Throws if the transition is not allowed. `update` is the CONFIG_UPDATE that produces `next`. */
export function requireTransition(
  now: ChannelConfiguration,
  next: ChannelConfiguration,
  update: Buffer,
): void {
  requireConsenters(now, next);
  if (now.isInMaintenance === next.isInMaintenance) return;
  const { writeSet } = configUpdate.read(update);
  const orderer = writeSet?.groups.get('Orderer');
  const isAlone =
    writeSet?.groups.size === 1 &&
    writeSet.values.size === 0 &&
    orderer?.groups.size === 0 &&
    orderer.values.size === 1 &&
    orderer.values.has('ConsensusType');
  require(isAlone, 'An update that enters or leaves maintenance mode must not make any other change.');
  const isSame = now.consensusMetadata.equals(next.consensusMetadata);
  require(isSame, 'The consenters must not change when maintenance mode begins or ends.');
}

type Consenter = Decoded<typeof raftMetadata>['consenters'][number];

/** Returns the consenters that are not in `others`. */
const without = (consenters: readonly Consenter[], others: readonly Consenter[]): Consenter[] =>
  consenters.filter(
    ({ clientTlsCertificate: own }) =>
      !others.some(({ clientTlsCertificate }) => clientTlsCertificate.equals(own)),
  );

const certificatesOf = (consenter: Consenter): readonly string[] => [
  ...new Set([`${consenter.clientTlsCertificate}`, `${consenter.serverTlsCertificate}`]),
];

/**
 * Validates changes to the consenters. Cairn does not use consenters, but a migration back to
 * Fabric's orderers needs them. The certificates of existing consenters are not validated again.
 */
function requireConsenters(now: ChannelConfiguration, next: ChannelConfiguration): void {
  if (next.consensusMetadata.equals(now.consensusMetadata)) return;
  const { consenters: before } = raftMetadata.read(now.consensusMetadata);
  const { consenters, options } = raftMetadata.read(next.consensusMetadata);
  require(consenters.length > 0, 'The channel would have no consenters.');
  const certificates = consenters.flatMap(certificatesOf);
  const isDistinct = new Set(certificates).size === certificates.length;
  require(isDistinct, 'Two consenters have the same certificate.');
  const isOneChange =
    without(consenters, before).length <= 1 && without(before, consenters).length <= 1;
  require(before.length === 0 ||
    isOneChange, 'An update may add at most one consenter and remove at most one.');
  const known = new Set(before.flatMap(certificatesOf));
  for (const consenter of consenters) {
    const isCertified = certificatesOf(consenter).every(
      (pem) => known.has(pem) || hasChain(pem, next),
    );
    const address = `${consenter.host}:${consenter.port}`;
    require(isCertified, `The TLS certificates of consenter ${address} are not currently valid for any orderer organization.`);
  }
  const { tickInterval = '', electionTick = 0, heartbeatTick = 0 } = options ?? {};
  const isPossible =
    isPositiveDuration(tickInterval) &&
    heartbeatTick > 0 &&
    electionTick > heartbeatTick &&
    (options?.maxInflightBlocks ?? 0) > 0;
  require(isPossible, 'The etcdraft options are invalid: all values must be positive, and ElectionTick must exceed HeartbeatTick.');
}

function hasChain(pem: string, configuration: ChannelConfiguration): boolean {
  const certificate = readCertificate(Buffer.from(pem), configuration);
  const authorities = configuration.ordererTlsAuthorities;
  return Object.values(purposes).some(
    (purpose) => chainsOf(certificate, authorities, purpose, Date.now()).length > 0,
  );
}
