/**
 * A membership service provider (MSP) decides which certificates belong to an organization and
 * which roles their owners have.
 *
 * The rules are those of capability V1_4_3 and later. No rule depends on a clock, so all peers and
 * adapters always reach the same result.
 */
import { getOrCreate } from '@cairn/platform';
import { sha256 } from '../blocks.ts';
import { require, UnsupportedInput } from '../errors.ts';
import {
  type Certificate,
  type Features,
  isSignedBy,
  type RevocationList,
  readCertificate,
  readRevocationList,
  withLowS,
} from '../x509/certificate.ts';
import { type Authorities, type Chain, onlyChain } from '../x509/chains.ts';
import type { Principal } from './principals.ts';
import { type Organization, roles } from './values.ts';

/** A certificate that the organization can evaluate. Only `isValid` establishes membership. */
export interface Identity {
  readonly msp: Msp;
  readonly certificate: Certificate;
}

/** The organizational unit (OU) that assigns a role, optionally restricted to one issuing CA. */
interface NodeUnit {
  readonly name: string;
  readonly certifiers: Buffer | null;
}

const isEqual =
  ({ raw }: Certificate) =>
  (other: Certificate): boolean =>
    raw.equals(other.raw);

const distinct = (certificates: readonly Certificate[]): Certificate[] =>
  certificates.filter((each, index) => certificates.findIndex(isEqual(each)) === index);

const isAuthority = (each: Certificate): boolean => each.basicConstraints?.isAuthority === true;

const isSelfSigned = (each: Certificate): boolean =>
  isAuthority(each) && each.maySignCertificates && isSignedBy(each, each);

/**
 * Returns the canonical form in which certificates are compared. Computing that form for an ECDSA
 * signature requires exactly one chain to a root, and the result is null otherwise.
 */
function normalize(certificate: Certificate, authorities: Authorities): Certificate | null {
  // An Ed25519 signature is already canonical, so Fabric checks the chain only during validation.
  if (certificate.hash === null) return certificate;
  if (isSelfSigned(certificate)) {
    const root = withLowS(certificate, certificate);
    return onlyChain(root, { ...authorities, roots: [root] }) && root;
  }
  const [, parent] = onlyChain(certificate, authorities) ?? [];
  return parent === undefined ? null : withLowS(certificate, parent);
}

/** Returns the hash that identifies the CAs in a certificate's chain. */
const certifiersIn = ([, ...authorities]: Chain): Buffer =>
  sha256(...authorities.map(({ raw }) => raw));

export class Msp {
  readonly id: string;
  /** The CAs that issue the organization's TLS certificates. */
  readonly tlsAuthorities: Authorities;
  readonly #read: (pem: Buffer) => Certificate;
  readonly #authorities: Authorities;
  readonly #revocationLists: readonly RevocationList[];
  /** The CAs that have subordinate CAs. They may not issue member certificates. */
  readonly #parentAuthorities: readonly Certificate[];
  readonly #units: readonly { readonly name: string; readonly certifiers: Buffer }[];
  /** The OU of each role, or null if the organization does not use node OUs. */
  readonly #nodeUnits: ReadonlyMap<number, NodeUnit> | null;
  readonly #admins: readonly Certificate[];
  /** Cached results of `#chainOf` and `#validate`. Most requests use the same few certificates. */
  readonly #chains = new WeakMap<Certificate, Chain | null>();
  readonly #results = new WeakMap<Certificate, boolean>();

  constructor(organization: Organization, features: Features) {
    this.id = organization.mspId;
    this.#read = (pem) => readCertificate(pem, features);
    this.#requireKnownHashes(organization);
    this.#authorities = this.#authoritiesOf(organization);
    this.#revocationLists = organization.revocationLists.map((each) =>
      readRevocationList(each, features),
    );
    const { intermediates } = this.#authorities;
    this.#requireAuthorities(this.#authorities);
    this.#parentAuthorities = intermediates.flatMap((each) =>
      onlyChain(each, this.#authorities)!.slice(1),
    );
    this.tlsAuthorities = this.#readAll(organization.tlsRoots, organization.tlsIntermediates);
    this.#requireAuthorities(this.tlsAuthorities);
    this.#units = organization.units.map(({ name, certificate }) => ({
      name,
      certifiers: this.#certifiersOf(certificate),
    }));
    this.#nodeUnits = this.#nodeUnitsOf(organization);
    this.#admins = this.#adminsOf(organization);
  }

  /**
   * Returns null if the certificate does not belong to this organization. Throws `UnsupportedInput`
   * if it has a nonstandard encoding.
   */
  identify(pem: Buffer): Identity | null {
    const certificate = normalize(this.#read(pem), this.#authorities);
    return certificate && { msp: this, certificate };
  }

  /** Returns true if the member's certificate is not revoked and has the required OUs. */
  isValid(certificate: Certificate): boolean {
    return getOrCreate(this.#results, certificate, () => this.#validate(certificate));
  }

  #validate(certificate: Certificate): boolean {
    const chain = this.#chainOf(certificate);
    if (chain === null || this.#isRevoked(certificate, chain)) return false;
    const units = certificate.organizationalUnits;
    const certifiers = certifiersIn(chain);
    const isListed = this.#units.some(
      (unit) => units.includes(unit.name) && unit.certifiers.equals(certifiers),
    );
    if (this.#units.length > 0 && !isListed) return false;
    if (this.#nodeUnits === null) return true;
    const byName = new Map([...this.#nodeUnits.values()].map((unit) => [unit.name, unit]));
    const [unit, ...others] = units.flatMap((name) => byName.get(name) ?? []);
    if (unit === undefined || others.length > 0) return false;
    return unit.certifiers === null || unit.certifiers.equals(certifiers);
  }

  satisfies(certificate: Certificate, principal: Principal): boolean {
    switch (principal.kind) {
      case 'all':
        return principal.principals.every((each) => this.satisfies(certificate, each));
      case 'nominal':
        return true;
      case 'anonymous':
        return false;
      case 'role':
        return principal.mspId === this.id && this.#hasRole(certificate, principal.role);
      case 'unit': {
        if (principal.mspId !== this.id || !this.isValid(certificate)) return false;
        const certifiers = certifiersIn(this.#chainOf(certificate)!);
        const { organizationalUnits: units } = certificate;
        return units.includes(principal.unit) && principal.certifiers.equals(certifiers);
      }
      case 'identity': {
        if (principal.mspId !== this.id) return false;
        const named = normalize(principal.certificate, this.#authorities);
        return named?.raw.equals(certificate.raw) === true && this.isValid(named);
      }
    }
  }

  #hasRole(certificate: Certificate, role: number): boolean {
    if (role === roles.member) return this.isValid(certificate);
    if (role === roles.admin && this.#admins.some(isEqual(certificate))) return true;
    return this.isValid(certificate) && this.#hasNodeUnit(certificate, role);
  }

  #hasNodeUnit(certificate: Certificate, role: number): boolean {
    const unit = this.#nodeUnits?.get(role);
    const isThere = unit !== undefined && certificate.organizationalUnits.includes(unit.name);
    return isThere && this.#chainOf(certificate) !== null;
  }

  /**
   * Returns the chain of a member certificate. Returns null if the certificate is itself a CA, or
   * if its issuer has subordinate CAs.
   */
  #chainOf(certificate: Certificate): Chain | null {
    return getOrCreate(this.#chains, certificate, () => {
      const chain = isAuthority(certificate) ? null : onlyChain(certificate, this.#authorities);
      return chain?.[1] === undefined || this.#isParent(chain[1]) ? null : chain;
    });
  }

  #isParent(authority: Certificate): boolean {
    return this.#parentAuthorities.some(isEqual(authority));
  }

  #isRevoked({ serialNumber }: Certificate, [, parent]: Chain): boolean {
    return this.#revocationLists.some(
      (list) =>
        parent?.subjectKeyId?.equals(list.authorityKeyId) === true &&
        list.serialNumbers.has(serialNumber) &&
        isSignedBy(list, parent),
    );
  }

  #requireKnownHashes({ cryptography }: Organization): void {
    const { signatures = '', identifiers = '' } = cryptography ?? {};
    if (/^(SHA2)?$/.test(signatures) && /^(SHA256)?$/.test(identifiers)) return;
    throw new UnsupportedInput(
      `The organization ${this.id} uses the hash functions "${signatures}" and "${identifiers}". Only SHA2 and SHA256 are supported.`,
    );
  }

  #readAll(roots: readonly Buffer[], intermediates: readonly Buffer[]): Authorities {
    const read = (texts: readonly Buffer[]): Certificate[] => distinct(texts.map(this.#read));
    return { roots: read(roots), intermediates: read(intermediates) };
  }

  #authoritiesOf({ roots, intermediates }: Organization): Authorities {
    require(roots.length > 0, `The organization ${this.id} has no root certificate.`);
    const given = this.#readAll(roots, intermediates);
    const ready = (certificate: Certificate): Certificate => {
      const result = normalize(certificate, given);
      const hasChain = result !== null;
      require(hasChain, `A CA certificate of ${this.id} does not have exactly one chain to a root.`);
      return result;
    };
    return {
      roots: distinct(given.roots.map(ready)),
      intermediates: distinct(given.intermediates.map(ready)),
    };
  }

  #requireAuthorities(authorities: Authorities): void {
    for (const certificate of [...authorities.roots, ...authorities.intermediates]) {
      if (certificate.hasNameConstraints) {
        throw new UnsupportedInput(
          `A CA certificate of ${this.id} has name constraints. Only CAs without name constraints are supported.`,
        );
      }
      const isMarked = isAuthority(certificate) && certificate.subjectKeyId !== null;
      require(isMarked, `${this.id} lists a CA certificate that is not marked as a CA or has no subject key identifier.`);
      const chain = onlyChain(certificate, authorities);
      const isGood = chain !== null && (chain.length === 1 || !this.#isRevoked(certificate, chain));
      require(isGood, `A CA certificate of ${this.id} is revoked or does not have exactly one chain to a root.`);
    }
  }

  /** Returns the hash that identifies a CA together with its ancestors. */
  #certifiersOf(pem: Buffer): Buffer {
    const certificate = normalize(this.#read(pem), this.#authorities);
    const { roots, intermediates } = this.#authorities;
    if (certificate !== null && roots.some(isEqual(certificate))) return sha256(certificate.raw);
    const isLowest =
      certificate !== null &&
      intermediates.some(isEqual(certificate)) &&
      !this.#isParent(certificate);
    require(isLowest, `An organizational unit of ${this.id} refers to a certificate that is not one of its root or issuing CAs.`);
    return sha256(...onlyChain(certificate, this.#authorities)!.map(({ raw }) => raw));
  }

  #nodeUnitsOf({ nodeUnits }: Organization): ReadonlyMap<number, NodeUnit> | null {
    if (nodeUnits === undefined) return null;
    const units = new Map<number, NodeUnit>();
    for (const role of ['client', 'peer', 'admin', 'orderer'] as const) {
      if (nodeUnits[role] === undefined) continue;
      const { name, certificate } = nodeUnits[role];
      const certifiers = certificate.length === 0 ? null : this.#certifiersOf(certificate);
      units.set(roles[role], { name, certifiers });
    }
    return nodeUnits.isEnabled === 0n || units.size === 0 ? null : units;
  }

  #adminsOf({ admins }: Organization): Certificate[] {
    const hasAdminUnit = this.#nodeUnits?.has(roles.admin) === true;
    require(admins.length > 0 ||
      hasAdminUnit, `The organization ${this.id} has no administrators.`);
    return admins.map((pem) => {
      const certificate = normalize(this.#read(pem), this.#authorities);
      const isGood =
        certificate !== null &&
        (this.#nodeUnits === null
          ? this.isValid(certificate)
          : [roles.client, roles.admin].some((role) => this.#hasNodeUnit(certificate, role)));
      require(isGood, `An admin certificate of ${this.id} is invalid.`);
      return certificate;
    });
  }
}
