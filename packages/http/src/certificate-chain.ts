/**
 * Judges the certificate chain of an HTTPS listener. The roots that clients trust are unknown, so a
 * chain that may be incomplete gets only a warning.
 */
import type { X509Certificate } from 'node:crypto';

/** The server's certificate comes first. */
export type Chain = readonly [X509Certificate, ...X509Certificate[]];

export interface ChainDefect {
  /** True if clients reject the chain whichever roots they trust. */
  readonly isBroken: boolean;
  /** Written to follow the name of the file. */
  readonly reason: string;
}

const TLS_CURVES = ['prime256v1', 'secp384r1', 'secp521r1'];
/** OpenSSL clients do not accept `anyExtendedKeyUsage` in its place. */
const SERVER_AUTH_USAGE = '1.3.6.1.5.5.7.3.1';

const broken = (reason: string): ChainDefect => ({ isBroken: true, reason });
const suspect = (reason: string): ChainDefect => ({ isBroken: false, reason });
const quoted = (name = ''): string => `"${name.replaceAll('\n', ', ')}"`;

const isSignedBy = (certificate: X509Certificate, issuer: X509Certificate): boolean =>
  (certificate.issuer === issuer.subject || certificate.checkIssued(issuer)) &&
  certificate.verify(issuer.publicKey);

const isSelfSigned = (certificate: X509Certificate) => isSignedBy(certificate, certificate);

const isCurrent = ({ validFrom, validTo }: X509Certificate): boolean =>
  Date.now() >= Date.parse(validFrom) && Date.now() <= Date.parse(validTo);

const validityOf = ({ validFrom, validTo }: X509Certificate): string =>
  `is valid only from ${validFrom} to ${validTo}`;

/** `previous` is the chain that `chain` would replace. */
export function findChainDefects(chain: Chain, previous?: Chain): ChainDefect[] {
  const path = buildPath(chain);
  return [
    ...checkServerCertificate(chain[0], previous?.[0]),
    ...checkIssuers(path.slice(1)),
    ...checkCompleteness(chain, path, previous),
  ];
}

/** Follows the signatures upward. Clients accept the issuers in any order, and skip unused ones. */
function buildPath(chain: Chain): X509Certificate[] {
  const path = [chain[0]];
  for (let last = chain[0]; !isSelfSigned(last); path.push(last)) {
    const issuers = chain.filter((each) => !path.includes(each) && isSignedBy(last, each));
    const issuer = issuers.find(isCurrent) ?? issuers[0];
    if (issuer === undefined) break;
    last = issuer;
  }
  return path;
}

function* checkServerCertificate(own: X509Certificate, previous?: X509Certificate) {
  if (!isCurrent(own)) yield broken(validityOf(own));
  const curve = own.publicKey.asymmetricKeyDetails?.namedCurve;
  if (curve !== undefined && !TLS_CURVES.includes(curve)) {
    const reason = `has a key on the curve ${curve}, which common TLS clients do not support. Use P-256, P-384 or RSA`;
    yield curve.startsWith('brainpool') ? suspect(reason) : broken(reason);
  }
  if (own.keyUsage?.includes(SERVER_AUTH_USAGE) === false) {
    yield broken('is not for servers: its extended key usage lacks serverAuth');
  }
  const namesOf = (certificate?: X509Certificate) => certificate?.subjectAltName?.split(', ') ?? [];
  const lost = namesOf(previous).filter(
    (name) => !namesOf(own).includes(name) && !own.checkHost(name.replace(/^DNS:/, '')),
  );
  if (lost.length > 0) yield suspect(`no longer covers ${lost.join(', ')}`);
}

function* checkIssuers(issuers: readonly X509Certificate[]) {
  for (const issuer of issuers) {
    // Clients use their own copy of a root. Above the first issuer, they may also reach a root of
    // theirs before this certificate, as with an expired cross-signature.
    const isRoot = isSelfSigned(issuer);
    const report = issuer === issuers[0] && !isRoot ? broken : suspect;
    const subject = `depends on ${quoted(issuer.subject)}, which`;
    if (!isCurrent(issuer)) yield report(`${subject} ${validityOf(issuer)}`);
    if (!issuer.ca && !isRoot) yield report(`${subject} is not a certificate authority`);
  }
}

function* checkCompleteness(chain: Chain, path: readonly X509Certificate[], previous?: Chain) {
  const last = path.at(-1)!;
  if (isSelfSigned(last)) return;
  const issuer = quoted(last.issuer);
  const wasIncluded = previous?.some((each) => isSignedBy(last, each) && !isSelfSigned(each));
  const hasUnused = chain.some((each) => !path.some(({ subject }) => subject === each.subject));
  if (path.length === 1 && (wasIncluded || hasUnused)) {
    yield broken(`lacks the intermediate certificate ${issuer} that signed it`);
  } else if (path.length === 1 || wasIncluded || hasUnused) {
    yield suspect(
      `does not include the issuer ${issuer}, so only clients that trust this issuer directly can connect. Append the issuer's certificate to the file`,
    );
  }
}
