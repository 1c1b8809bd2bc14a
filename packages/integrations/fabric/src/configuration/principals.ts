/**
 * A principal describes the identities that may provide one signature of a policy. Principals are
 * parsed with the configuration, so an unsupported principal is rejected when the channel is
 * joined.
 */

import { UnsupportedInput } from '../errors.ts';
import { message, uint32 } from '../protobuf.ts';
import { type Certificate, type Features, readCertificate } from '../x509/certificate.ts';
import {
  combinedPrincipal,
  type Principal as Encoded,
  principalTypes,
  rolePrincipal,
  roles,
  serializedIdentity,
  unitPrincipal,
} from './values.ts';

export type Principal =
  | { readonly kind: 'role'; readonly mspId: string; readonly role: number }
  | {
      readonly kind: 'unit';
      readonly mspId: string;
      readonly unit: string;
      readonly certifiers: Buffer;
    }
  | { readonly kind: 'identity'; readonly mspId: string; readonly certificate: Certificate }
  | { readonly kind: 'all'; readonly principals: readonly Principal[] }
  | { readonly kind: 'nominal' | 'anonymous' };

const anonymity = message({ type: [1, uint32] });

export function readPrincipal(
  { classification, principal }: Encoded,
  features: Features,
): Principal {
  switch (classification) {
    case principalTypes.role: {
      const { mspId, role } = rolePrincipal.read(principal);
      if (role < roles.member || role > roles.orderer) break;
      return { kind: 'role', mspId, role };
    }
    case principalTypes.unit:
      return { kind: 'unit', ...unitPrincipal.read(principal) };
    case principalTypes.identity: {
      const { mspId, certificate } = serializedIdentity.read(principal);
      return { kind: 'identity', mspId, certificate: readCertificate(certificate, features) };
    }
    case principalTypes.anonymity: {
      const { type } = anonymity.read(principal);
      if (type > 1) break;
      return { kind: type === 0 ? 'nominal' : 'anonymous' };
    }
    case principalTypes.combined: {
      const parts = combinedPrincipal.read(principal).principals;
      const principals = parts.map((each) => readPrincipal(each, features));
      if (principals.length === 0) break;
      return { kind: 'all', principals };
    }
  }
  throw new UnsupportedInput(
    `A policy has an unsupported principal (classification ${classification}). Use a role, an organizational unit, an identity, an anonymity type or a nonempty combination of these.`,
  );
}
