/**
 * Builds the chains from a certificate to a root in the same way as Go's `Certificate.Verify`.
 *
 * Fabric validates each certificate as of one second after its validity begins. No clock is
 * involved, so all peers always agree.
 */
import { UnsupportedInput } from '../errors.ts';
import { type Certificate, isSignedBy } from './certificate.ts';

export interface Authorities {
  readonly roots: readonly Certificate[];
  readonly intermediates: readonly Certificate[];
}

/** A certificate followed by its issuers, ending with a root. */
export type Chain = readonly [Certificate, ...Certificate[]];

/**
 * Go gives up after this many signature checks for one certificate. Beyond this limit, its result
 * depends on the order in which it tries CAs, so such a certificate is rejected as unsupported.
 */
const SIGNATURE_CHECKS_MAX = 100;

/** The object identifiers of the TLS extended key usages. */
export const purposes = { server: '1.3.6.1.5.5.7.3.1', client: '1.3.6.1.5.5.7.3.2' } as const;

const isValidAt = ({ notBefore, notAfter }: Certificate, time: number): boolean =>
  time >= notBefore.getTime() && time <= notAfter.getTime();

/**
 * Returns null unless there is exactly one chain. With several chains, the owner of an identity is
 * ambiguous.
 */
export function onlyChain(certificate: Certificate, authorities: Authorities): Chain | null {
  // Go checks for the server authentication usage by default, and Fabric keeps that default.
  const [chain, ...others] = chainsOf(certificate, authorities, purposes.server);
  return others.length === 0 ? (chain ?? null) : null;
}

/** Returns all chains that allow `purpose` and are valid at `time`, in Unix milliseconds. */
export function chainsOf(
  certificate: Certificate,
  authorities: Authorities,
  purpose: string,
  time = certificate.notBefore.getTime() + 1_000,
): readonly Chain[] {
  let signatures = 0;

  const isAbove = (candidate: Certificate, below: Chain): boolean => {
    const child = below.at(-1)!;
    if (!candidate.subject.equals(child.issuer)) return false;
    const isInChain = below.some(
      ({ subject, publicKey }) =>
        subject.equals(candidate.subject) && publicKey.equals(candidate.publicKey),
    );
    if (isInChain) return false;
    if (++signatures > SIGNATURE_CHECKS_MAX)
      throw new UnsupportedInput('Too many CA certificates have the same subject.');
    const { basicConstraints, maySignCertificates } = candidate;
    if (basicConstraints?.isAuthority !== true || !maySignCertificates) return false;
    const { pathLength } = basicConstraints;
    if (pathLength >= 0n && BigInt(below.length - 1) > pathLength) return false;
    return isValidAt(candidate, time) && isSignedBy(child, candidate);
  };

  const chainsAbove = (below: Chain): Chain[] => {
    const extend = (candidates: readonly Certificate[]) =>
      candidates.filter((each) => isAbove(each, below)).map((each): Chain => [...below, each]);
    return [
      ...extend(authorities.roots),
      ...extend(authorities.intermediates).flatMap(chainsAbove),
    ];
  };

  if (!isValidAt(certificate, time)) return [];
  const isRoot = authorities.roots.some(({ raw }) => raw.equals(certificate.raw));
  const chains: Chain[] = isRoot ? [[certificate]] : chainsAbove([certificate]);
  return chains.filter((chain) =>
    chain.every((each) => each.purposes === null || each.purposes.includes(purpose)),
  );
}
