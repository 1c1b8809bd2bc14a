/** Waits until a witness has signed a block, and lets the proof end with its checkpoint. */
import { addWitness, type LightFetch } from '@cairn/client/verification';
import { LedgerError, orThrow, parseCheckpoint, parseProof } from '@cairn/ledger';
import { nodeCrypto, troubleOf, troubleOfBody, troubleOfStatus } from '@cairn/platform';
import { retryOnCode } from '@cairn/toolkit';
import { CairnError, cairnError } from '@cairn/transport';
import { boundedGet } from './http-log.ts';
import { checkpointPath } from './server.ts';
import { VOTERS } from './witness-key.ts';

export interface WitnessedProofOptions {
  /** Where the witness serves. */
  readonly url: string;
  readonly prove: () => Promise<string>;
  readonly fetch: LightFetch;
  /** Witnesses look at a channel every 10 seconds. */
  readonly timeoutMs: number;
}

const PAUSE_MS = 500;
const ANSWER_TIMEOUT_MS = 5_000;

export async function proveWithWitness(options: WitnessedProofOptions): Promise<string> {
  const { url, prove, fetch, timeoutMs } = options;
  const { origin } = orThrow(parseProof(nodeCrypto, await prove())).checkpoint;
  const address = `${url.replace(/\/+$/, '')}${checkpointPath(origin)}`;
  const finish = async (): Promise<string> => {
    const checkpoint = await readCheckpoint(address);
    // Asked for afterwards, so that it knows all voters that signed this checkpoint.
    return await addWitness(await prove(), checkpoint, fetch, nodeCrypto);
  };
  return await retryOnCode('NOT_CERTIFIED', timeoutMs, finish, { everyMs: PAUSE_MS });
}

/** Anyone can pass on what the voters have signed, and that covers the block just as well. */
function signedByWitness(checkpoint: string, address: string): string {
  const parsed = parseCheckpoint(checkpoint);
  const signatures = parsed instanceof LedgerError ? [] : parsed.signatures;
  if (signatures.some(({ name }) => !name.startsWith(VOTERS))) return checkpoint;
  const message = `What ${address} serves has no signature of a witness: give --witness the address of a "cairn witness".`;
  throw cairnError('BAD_REPLY', { message });
}

async function readCheckpoint(address: string): Promise<string> {
  const response = await boundedGet(address, ANSWER_TIMEOUT_MS).catch((cause: unknown) => {
    if (cause instanceof CairnError) throw cause;
    const message = `The witness at ${address} cannot be read: ${troubleOf(cause).text}.`;
    throw cairnError('NO_ANSWER', { message }, cause);
  });
  const { status, headers } = response;
  const body = Buffer.from(await response.arrayBuffer());
  const page = status === 200 ? troubleOfBody(headers.get('content-type'), body) : null;
  if (status === 200 && page === null) return signedByWitness(body.toString(), address);
  if (status === 404) {
    const message = `The witness has not signed this channel yet, or no witness serves at ${address}.`;
    throw cairnError('NOT_CERTIFIED', { message });
  }
  const { text } = page ?? troubleOfStatus(status, headers.get('location'));
  const message = `The witness at ${address} cannot be read: ${text}.`;
  throw cairnError('BAD_REPLY', { message });
}
