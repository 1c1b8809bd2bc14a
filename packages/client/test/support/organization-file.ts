/** Builds the parts of an organization's public file that the library reads. */
import {
  encodeKey,
  endorseAdministrator,
  formatWriterList,
  type ListedWriter,
  type Signer,
  signWriterList,
} from '@cairn/ledger';
import { signerOf } from '@cairn/test/support/model-channel';

export function organizationFile(
  organization: string,
  writers: readonly ListedWriter[],
  endorsers: readonly Signer[] = [],
): string {
  const signer = signerOf(100);
  const administrator = encodeKey(signer.publicKey);
  const endorsements = endorsers.map((by) => endorseAdministrator(organization, administrator, by));
  const content = { organization, administrator, exportedAtMs: 0, writers, endorsements };
  const list = formatWriterList(signWriterList(content, signer));
  return `${list}name: ${organization}\nadministrator: ${administrator}\n`;
}
