/**
 * Waits until a witness has cosigned a block, and returns a proof that is based on the witness's
 * checkpoint.
 */
import { addWitness, type LightFetch } from '@cairn/client/verification';
import { LedgerError, orThrow, parseCheckpoint, parseProof } from '@cairn/ledger';
import {
  classifyBody,
  classifyError,
  classifyStatus,
  errorCodeOfStatus,
  nodeCrypto,
} from '@cairn/platform';
import { retryOnCode } from '@cairn/toolkit';
import { CairnError, cairnError, type ErrorCode } from '@cairn/transport';
import { boundedGet } from './http-log.ts';
import { checkpointPath } from './server.ts';
import { RESERVED_NAME_PREFIX } from './witness-key.ts';

export interface WitnessedProofOptions {
  /** The base URL of the witness. */
  readonly url: string;
  readonly prove: () => Promise<string>;
  readonly fetch: LightFetch;
  /** How long to wait. Witnesses poll a channel every 10 seconds. */
  readonly timeoutMs: number;
}

const POLL_INTERVAL_MS = 500;
const RESPONSE_TIMEOUT_MS_MIN = 5_000;

export async function proveWithWitness(options: WitnessedProofOptions): Promise<string> {
  const { url, prove, fetch, timeoutMs } = options;
  const { origin } = orThrow(parseProof(nodeCrypto, await prove())).checkpoint;
  const base = url.replace(/\/+$/, '');
  const address = `${base}${checkpointPath(origin)}`;
  const deadlineMs = performance.now() + timeoutMs;
  let hasPolled = false;
  const remainingMs = (): number => Math.ceil(deadlineMs - performance.now());
  const poll = () => readCheckpoint(address, Math.max(RESPONSE_TIMEOUT_MS_MIN, remainingMs()));
  const finish = async (): Promise<string> => {
    // The first poll is not retried, so that a wrong address is reported immediately.
    const polling = hasPolled
      ? retryOnCode('NO_ANSWER', remainingMs(), poll, { everyMs: POLL_INTERVAL_MS })
      : poll();
    hasPolled = true;
    const checkpoint = await polling;
    // Fetch the proof after the checkpoint, so that the proof includes every voter change up to
    // that checkpoint.
    return await addWitness(await prove(), checkpoint, fetch, nodeCrypto);
  };
  try {
    return await retryOnCode('NOT_CERTIFIED', timeoutMs, finish, { everyMs: POLL_INTERVAL_MS });
  } catch (error) {
    if (!(error instanceof CairnError) || error.code !== 'NOT_CERTIFIED') throw error;
    const message = `${error.message} Check ${base}/healthz, or raise --timeout-ms to cover the witness's --interval-ms.`;
    throw cairnError('NOT_CERTIFIED', { message }, error);
  }
}

async function readCheckpoint(address: string, timeoutMs: number): Promise<string> {
  const unreadable = (code: ErrorCode, text: string, cause?: unknown) =>
    cairnError(code, { message: `Cannot read from the witness at ${address}: ${text}.` }, cause);
  const response = await boundedGet(address, timeoutMs).catch((cause: unknown) => {
    throw cause instanceof CairnError
      ? cause
      : unreadable('NO_ANSWER', classifyError(cause).text, cause);
  });
  const { status, headers } = response;
  if (status === 404) {
    const message = `The witness has not signed this channel yet, or no witness is running at ${address}.`;
    throw cairnError('NOT_CERTIFIED', { message });
  }
  if (status !== 200)
    throw unreadable(
      errorCodeOfStatus(status),
      classifyStatus(status, headers.get('location')).text,
    );
  const body = Buffer.from(await response.arrayBuffer());
  const page = classifyBody(headers.get('content-type'), body);
  if (page !== null) throw unreadable('BAD_REPLY', page.text);
  return requireWitnessSignature(body.toString(), address);
}

/**
 * Throws unless a witness has signed the checkpoint. Checking that the checkpoint covers the block
 * is not enough, because any server can relay a checkpoint that only the voters have signed.
 */
function requireWitnessSignature(checkpoint: string, address: string): string {
  const parsed = parseCheckpoint(checkpoint);
  const signatures = parsed instanceof LedgerError ? [] : parsed.signatures;
  if (signatures.some(({ name }) => !name.startsWith(RESERVED_NAME_PREFIX))) return checkpoint;
  const message = `The checkpoint at ${address} contains no signature of a witness. Pass the address of a "cairn witness" to --witness.`;
  throw cairnError('BAD_REPLY', { message });
}
