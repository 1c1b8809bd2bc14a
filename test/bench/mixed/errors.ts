/** Gives the errors of the library, the REST API and the network a common form. */
import type { Failure } from './observations.ts';

/** The fields of a `CairnError`. Each release has its own class, so `instanceof` does not work. */
interface CodedError {
  readonly code?: string;
  readonly message?: string;
  readonly retryable?: boolean;
  readonly cause?: CodedError;
}

/** The `error` field of a rejection, in which the cause is only a code. */
type ErrorBody = Omit<CodedError, 'cause'> & { readonly cause?: string };

export function errorOf({ code, message, retryable, cause }: ErrorBody): Error {
  return Object.assign(new Error(message), { code, retryable, cause: { code: cause } });
}

export function failureOf(source: string, thrown: unknown, startMs: number): Failure {
  const { code, message = String(thrown), retryable, cause } = thrown as CodedError;
  // `fetch` reports a network error as a TypeError with a cause.
  const isNetworkError = thrown instanceof TypeError && cause?.code !== undefined;
  return {
    source,
    code: [code, cause?.code].filter(Boolean).join(' caused by ') || 'no code',
    message,
    isRetryable: retryable ?? isNetworkError,
    startMs,
    endMs: Date.now(),
  };
}

/** Like `fetch`, but throws the error in the body of an unsuccessful response. */
export async function request(url: string, options?: RequestInit): Promise<Response> {
  const response = await fetch(url, options);
  if (response.ok) return response;
  throw errorOf(((await response.json()) as { error: ErrorBody }).error);
}
