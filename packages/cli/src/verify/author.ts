/** Attributes the author of a verified proof to an organization, for `cairn verify --proof`. */
import type { VerifiedProof } from '@cairn/client/verification';
import {
  clusterDirectoryAt,
  organizationText,
  readOrganizationFile,
  readWritersFiles,
} from '@cairn/cluster';
import { describeFailure, verificationFailed } from '@cairn/toolkit';

export interface AuthorInput {
  /** The directory of the local cluster, if there is one. */
  readonly dir: string;
  readonly organization?: readonly string[] | undefined;
}

/** Returns the texts of the given files, or else of those that the cluster directory has. */
export function readOrganizations({ dir, organization: paths }: AuthorInput): {
  readonly texts: readonly string[];
  readonly warnings: readonly string[];
} {
  if (paths !== undefined) {
    const files = [...new Set(paths)].map((path) =>
      readOrganizationFile(path, 'Get the file again from its organization.'),
    );
    return { texts: files.map(organizationText), warnings: [] };
  }
  try {
    return { texts: readWritersFiles(clusterDirectoryAt(dir)).map(organizationText), warnings: [] };
  } catch (error) {
    // The user asked only about the proof, which does not depend on the directory.
    return { texts: [], warnings: [`Cannot name the author: ${describeFailure(error).message}`] };
  }
}

/** Throws if the user asked which organization wrote the transaction, and the files do not say. */
export function requireWriter({ id, author, writer }: VerifiedProof, input: AuthorInput): void {
  if (input.organization === undefined || writer != null) return;
  const why =
    author === null
      ? 'it has no valid signature of an author'
      : `no given file names its author, ${author}. Ask the author's organization for its latest file, exported with Cairn 0.15 or later`;
  throw verificationFailed(`The proof of ${id} is valid, but ${why}.`);
}

export function authorFacts({ author, writer }: VerifiedProof): [name: string, value: string][] {
  if (author === null) return [];
  if (writer == null) return [['author', author]];
  const { name, organization, retiredAtMs, fingerprint, endorsedBy } = writer;
  const retired = retiredAtMs === null ? '' : `\nretired at ${new Date(retiredAtMs).toISOString()}`;
  const block = endorsedBy?.block === 0 ? 'the genesis block' : `block ${endorsedBy?.block}`;
  const tie =
    endorsedBy === null
      ? 'NOT tied to this ledger'
      : `endorsed by ${endorsedBy.orderer}, a member in ${block}`;
  const owner = endorsedBy === null ? `${organization}, unconfirmed` : organization;
  return [
    ['author', `${name} (${owner})\n${author}${retired}`],
    ['named by', `the file of ${organization}, ${tie}\nfingerprint ${fingerprint}`],
  ];
}

export function authorWarnings({ writer, timestampMs }: VerifiedProof): string[] {
  if (writer == null) return [];
  const { name, organization, retiredAtMs, fingerprint, endorsedBy } = writer;
  const warnings: string[] = [];
  if (endorsedBy === null) {
    warnings.push(
      `Nothing in this ledger vouches for the file of ${organization}, and anyone can write a file with that name. Before you rely on the author's name, confirm the fingerprint ${fingerprint} with ${organization} or one of its partners.`,
    );
  }
  if (retiredAtMs !== null && timestampMs > retiredAtMs) {
    warnings.push(
      `This transaction was ordered after ${organization} had retired this key of ${name}.`,
    );
  }
  return warnings;
}
