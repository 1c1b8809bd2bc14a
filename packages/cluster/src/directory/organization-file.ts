/**
 * The public file that organizations exchange. Its administrator signs the content, which exposes
 * damage, and authenticates later versions to everyone who has compared the fingerprint once.
 */
import { X509Certificate } from 'node:crypto';
import {
  canonicalJson,
  checkPublicKey,
  decodeKey,
  formatWriterList,
  LedgerError,
  organizationFingerprint,
  parseWriterList,
  type Signer,
  utf8,
  type WriterList,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { nameSchema, parseYamlFile, readTextOrFail, verificationFailed } from '@cairn/toolkit';
import { stringify } from 'yaml';
import { z } from 'zod';
import { keySchema } from './channel-file.ts';
import { organizationNameSchema } from './own-organization.ts';

export const routeSchema = z
  .string()
  .regex(/^([a-z0-9.-]+|\[[0-9a-f:]+\]):[1-9][0-9]{0,4}$/i, 'must be HOST:PORT, such as nats1:6222')
  .refine((route) => URL.canParse(`nats://${route}`), 'must have a valid address and port');

/** Returns the certificates in PEM text, and ignores everything else, such as a private key. */
export function certificatesIn(text: string): X509Certificate[] {
  const blocks = text.matchAll(/-----BEGIN CERTIFICATE-----([^-]*)-----END CERTIFICATE-----/g);
  try {
    return [...blocks].map(([, body = '']) => new X509Certificate(Buffer.from(body, 'base64')));
  } catch {
    return [];
  }
}

const fileSchema = z.strictObject({
  name: organizationNameSchema,
  exportedAt: z.iso.datetime({ precision: 3 }),
  prefix: z.string(),
  administrator: keySchema,
  orderers: z.record(nameSchema, keySchema),
  routes: z.array(routeSchema).min(1),
  ca: z
    .string()
    .transform((text) => certificatesIn(text).join(''))
    .refine((text) => text !== '', 'must be a certificate in PEM format'),
  signature: z.string().regex(/^[0-9a-f]{128}$/, 'must be 128 hexadecimal digits'),
});

export type OrganizationFile = z.output<typeof fileSchema> & {
  /** Has its own signature. Files from release 0.14 and earlier have no list. */
  readonly writerList?: WriterList;
};
type Content = Omit<OrganizationFile, 'signature'>;

const signedBytes = ({ writerList: _, ...content }: Content): Uint8Array =>
  utf8(`cairn-organization-v1\0${canonicalJson(content)}`);

export const signOrganization = (content: Content, signer: Signer): OrganizationFile => ({
  ...content,
  signature: Buffer.from(signer.sign(signedBytes(content))).toString('hex'),
});

/** The list of writers comes first, so that a file that is cut off cannot lose only that list. */
export const organizationText = ({ writerList, ...fields }: OrganizationFile): string =>
  [
    `# The public keys and addresses of ${fields.name}, for "cairn organization add". Do not edit.\n`,
    writerList === undefined ? '' : formatWriterList(writerList),
    stringify(fields, { lineWidth: 0 }),
  ].join('');

/** Reads and verifies a file. `remedy` ends the message of every error. */
export function readOrganizationFile(path: string, remedy: string): OrganizationFile {
  const invalid = (fault: string) => verificationFailed(`${fault}\n${remedy}`);
  const text = readTextOrFail(path);
  const writerList = parseWriterList(nodeCrypto, text);
  if (writerList instanceof LedgerError) {
    throw invalid(`${path} was edited or damaged: ${writerList.message}.`);
  }
  const file = parseYamlFile(path, text, fileSchema, invalid);
  const { signature, ...content } = file;
  const key = decodeKey(content.administrator);
  const isSigned =
    !(key instanceof LedgerError) &&
    checkPublicKey(key) === null &&
    nodeCrypto.createVerifier(key).verify(signedBytes(content), Buffer.from(signature, 'hex'));
  if (!isSigned) throw invalid(`${path} was edited or damaged: its signature does not match.`);
  const foreign = Object.keys(content.orderers).find((it) => !it.startsWith(`${content.name}-`));
  if (foreign !== undefined) {
    throw invalid(`${path} lists ${foreign}, whose name does not start with "${content.name}-".`);
  }
  if (writerList === null) return file;
  const isSameExport =
    writerList.organization === file.name &&
    writerList.administrator === file.administrator &&
    writerList.exportedAtMs === Date.parse(file.exportedAt);
  if (isSameExport) return { ...file, writerList };
  throw invalid(`${path} was edited: its list of writers comes from another file.`);
}

export const fingerprintOf = ({ name, administrator }: Pick<Content, 'name' | 'administrator'>) =>
  organizationFingerprint(nodeCrypto, name, administrator);
