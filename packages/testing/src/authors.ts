/** Generates the test ledger's authors, and the files in which their organizations name them. */
import {
  encodeKey,
  formatWriterList,
  isName,
  ORGANIZATION_NAME_PATTERN,
  type Policies,
  type Signer,
  signWriterList,
} from '@cairn/ledger';
import { nodeCrypto, realClock, realRandom } from '@cairn/platform';

const generateSigner = (): Signer => nodeCrypto.createSigner(realRandom.bytes(32));

export class TestAuthors {
  readonly #signers: ReadonlyMap<string, Signer>;
  /** The policies of the initial channels. */
  readonly policies: Policies;
  readonly organizations: readonly string[];

  constructor(authors: readonly string[] = [], writers?: readonly string[]) {
    requireNames('authors', authors);
    if (writers !== undefined) requireNames('writers', writers);
    if (writers?.length === 0) {
      throw new TypeError('The option writers is empty. Omit it to let every client write.');
    }
    const names = [...new Set([...authors, ...(writers ?? [])])];
    this.#signers = new Map(names.map((name) => [name, generateSigner()]));
    const keys = [...new Set(writers)].map((name) => this.#keyOf(name)).sort();
    this.policies = writers === undefined ? {} : { writers: { keys } };
    const organizations = new Set(names.flatMap((name) => organizationOf(name) ?? []));
    this.organizations = [...organizations].map((each) => this.#fileOf(each));
  }

  signerOf(name: string): Signer {
    const signer = this.#signers.get(name);
    if (signer !== undefined) return signer;
    const known = [...this.#signers.keys()].join(', ') || 'none';
    throw new TypeError(
      `The test ledger has no such author (it has ${known}). Add the name to the option authors of startTestLedger.`,
    );
  }

  #keyOf(name: string): string {
    return encodeKey(this.signerOf(name).publicKey);
  }

  /** Omits the routes and certificates of a real file, which the library does not read. */
  #fileOf(organization: string): string {
    const signer = generateSigner();
    const administrator = encodeKey(signer.publicKey);
    const writers = [...this.#signers.keys()]
      .filter((name) => organizationOf(name) === organization)
      .map((name) => ({ kind: 'user' as const, name, key: this.#keyOf(name) }));
    const exportedAtMs = realClock.wallMs();
    const content = { organization, administrator, exportedAtMs, writers, endorsements: [] };
    const list = formatWriterList(signWriterList(content, signer));
    return `${list}name: ${organization}\nadministrator: ${administrator}\n`;
  }
}

function organizationOf(name: string): string | null {
  const [prefix = ''] = name.split('-');
  return prefix !== name && ORGANIZATION_NAME_PATTERN.test(prefix) ? prefix : null;
}

function requireNames(option: string, names: unknown): void {
  const isValid = (name: unknown) => typeof name === 'string' && isName(name);
  if (Array.isArray(names) && names.every(isValid)) return;
  throw new TypeError(
    `The option ${option} must be an array of user names, such as ['acme-shop', 'globex-shop'].`,
  );
}
