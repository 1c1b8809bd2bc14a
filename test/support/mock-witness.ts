/**
 * A witness written only from the C2SP specifications (`tlog-witness`, `tlog-cosignature` and
 * `signed-note`) and RFC 9162. It uses no Cairn package, so the two are unlikely to share a mistake.
 */
import { createHash, createPublicKey, generateKeyPairSync, sign, verify } from 'node:crypto';
import { createServer, type IncomingHttpHeaders, type ServerResponse } from 'node:http';
import { text as readText } from 'node:stream/consumers';
import { listenDuringTest } from './listen.ts';

type Reply = readonly [status: number, body?: string];

/** Replaces the witness's behavior. `honest` processes the request as the specification requires. */
export type Misbehave = (response: ServerResponse, honest: () => Reply) => void;

/** The lowest request limit among public witnesses. */
const REQUEST_BYTES_MAX = 10 * 1024;
const REQUEST =
  /^old (0|[1-9]\d*)\n((?:[\w+/]{43}=\n){0,63})\n(([^\n]+)\n(0|[1-9]\d*)\n([\w+/]{43}=)\n)\n((?:— \S+ \S+\n)+)$/;

const sha256 = (...parts: readonly Buffer[]): Buffer =>
  createHash('sha256').update(Buffer.concat(parts)).digest();

const keyIdOf = (name: string, material: Buffer): Buffer =>
  sha256(Buffer.from(`${name}\n`), material).subarray(0, 4);

interface Tree {
  readonly size: number;
  readonly root: Buffer;
}

const EMPTY_TREE: Tree = { size: 0, root: sha256() };

/** RFC 9162, section 2.1.4.2. */
function isConsistent(old: Tree, next: Tree, proof: readonly Buffer[]): boolean {
  if (old.size === 0) return proof.length === 0;
  if (old.size === next.size) return proof.length === 0 && old.root.equals(next.root);
  const [seed, ...path] = (old.size & (old.size - 1)) === 0 ? [old.root, ...proof] : proof;
  if (seed === undefined) return false;
  const node = (left: Buffer, right: Buffer) => sha256(Buffer.of(1), left, right);
  let [first, second, oldRoot, newRoot] = [old.size - 1, next.size - 1, seed, seed];
  const shift = (): void => {
    first >>= 1;
    second >>= 1;
  };
  while (first & 1) shift();
  for (const hash of path) {
    if (second === 0) return false;
    if (first & 1 || first === second) {
      [oldRoot, newRoot] = [node(hash, oldRoot), node(hash, newRoot)];
      while (first !== 0 && !(first & 1)) shift();
    } else newRoot = node(newRoot, hash);
    shift();
  }
  return second === 0 && oldRoot.equals(old.root) && newRoot.equals(next.root);
}

function isSignedBy(vkey: string, text: string, lines: string): boolean {
  const [name = '', , ...rest] = vkey.split('+');
  const material = Buffer.from(rest.join('+'), 'base64');
  const x = material.subarray(1).toString('base64url');
  const key = createPublicKey({ format: 'jwk', key: { kty: 'OKP', crv: 'Ed25519', x } });
  const signatures = [...lines.matchAll(/— (\S+) (\S+)\n/g)]
    .filter((line) => line[1] === name)
    .map((line) => Buffer.from(line[2]!, 'base64'))
    .filter((bytes) => bytes.subarray(0, 4).equals(keyIdOf(name, material)));
  const isValid = (bytes: Buffer) => verify(null, Buffer.from(text), key, bytes.subarray(4));
  return material[0] === 0x01 && signatures.length > 0 && signatures.every(isValid);
}

export class MockWitness {
  readonly name: string;
  url = '';
  readonly requests: { readonly body: string; readonly headers: IncomingHttpHeaders }[] = [];
  misbehave: Misbehave | null = null;
  /** Returns the Unix time in seconds for cosignatures. */
  timeS = (): number => Math.floor(Date.now() / 1000);
  readonly #keys = generateKeyPairSync('ed25519');
  readonly #material: Buffer;
  readonly #logs = new Map<string, { readonly vkey: string; tree: Tree }>();

  constructor(name: string) {
    this.name = name;
    const encoded = this.#keys.publicKey.export({ format: 'der', type: 'spki' });
    this.#material = Buffer.concat([Buffer.of(0x04), encoded.subarray(-32)]);
  }

  get vkey(): string {
    const id = keyIdOf(this.name, this.#material).toString('hex');
    return `${this.name}+${id}+${this.#material.toString('base64')}`;
  }

  /** Like the witnesses of the public network, never replaces the key of a known origin. */
  register(vkey: string): void {
    const [origin = ''] = vkey.split('+');
    if (!this.#logs.has(origin)) this.#logs.set(origin, { vkey, tree: EMPTY_TREE });
  }

  /** Discards the trees that it has cosigned, as only a dishonest witness would. */
  forget(): void {
    for (const log of this.#logs.values()) log.tree = EMPTY_TREE;
  }

  addCheckpoint(body: string): Reply {
    if (Buffer.byteLength(body) > REQUEST_BYTES_MAX) return [413];
    const [, old, hashes = '', text = '', origin = '', size, root = '', lines = ''] =
      REQUEST.exec(body) ?? [];
    if (old === undefined) return [400];
    const log = this.#logs.get(origin);
    if (log === undefined) return [404];
    if (!isSignedBy(log.vkey, text, lines)) return [403];
    const tree = { size: Number(size), root: Buffer.from(root, 'base64') };
    if (Number(old) > tree.size) return [400];
    if (Number(old) !== log.tree.size) return [409, `${log.tree.size}\n`];
    const proof = (hashes.match(/.+/g) ?? []).map((hash) => Buffer.from(hash, 'base64'));
    if (!isConsistent(log.tree, tree, proof)) return [422];
    log.tree = tree;
    return [200, this.#cosign(text)];
  }

  /** An ML-DSA-44 line with the same name comes first. Its signature is only filler. */
  #cosign(text: string): string {
    const timeS = this.timeS();
    const time = Buffer.alloc(8);
    time.writeBigUInt64BE(BigInt(timeS));
    const message = Buffer.from(`cosignature/v1\ntime ${timeS}\n${text}`);
    const line = (material: Buffer, signature: Buffer) =>
      `— ${this.name} ${Buffer.concat([keyIdOf(this.name, material), time, signature]).toString('base64')}\n`;
    const postQuantum = line(Buffer.alloc(1 + 1_312, 0x06), Buffer.alloc(2_420, 1));
    return postQuantum + line(this.#material, sign(null, message, this.#keys.privateKey));
  }
}

/** Starts a witness that runs until the test ends. */
export async function startMockWitness(name: string): Promise<MockWitness> {
  const witness = new MockWitness(name);
  const server = createServer(async (request, response) => {
    const body = await readText(request).catch(() => '');
    const { method, url, headers } = request;
    witness.requests.push({ body, headers });
    if (method !== 'POST' || url !== '/w/add-checkpoint') return void response.writeHead(405).end();
    const honest = () => witness.addCheckpoint(body);
    if (witness.misbehave !== null) return witness.misbehave(response, honest);
    const [status, reply] = honest();
    const type = status === 409 ? 'text/x.tlog.size' : 'text/plain; charset=utf-8';
    response.writeHead(status, { 'Content-Type': type }).end(reply);
  });
  witness.url = `http://127.0.0.1:${await listenDuringTest(server)}/w`;
  return witness;
}

/** Starts the witnesses `a`, `b` and `c`, and registers these log keys with them. */
export async function startThreeWitnesses(...logKeys: readonly string[]) {
  const start = (label: string) => startMockWitness(`${label}.example/w`);
  const witnesses = await Promise.all([start('a'), start('b'), start('c')]);
  for (const vkey of logKeys) for (const witness of witnesses) witness.register(vkey);
  return witnesses;
}

/** Returns a policy that requires `threshold` of the witnesses, named by their first letters. */
export function policyOf(logKey: string, witnesses: readonly MockWitness[], threshold = 2): string {
  return [
    `log ${logKey}`,
    ...witnesses.map(({ name, vkey, url }) => `witness ${name[0]} ${vkey} ${url}`),
    `group outside ${threshold} ${witnesses.map(({ name }) => name[0]).join(' ')}`,
    'quorum outside\n',
  ].join('\n');
}
