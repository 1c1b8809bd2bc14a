/** Queries the `/readyz` endpoint of a local orderer. */
import { z } from 'zod';

const REQUEST_TIMEOUT_MS = 2_000;

const readinessSchema = z.object({
  code: z.string().optional(),
  problem: z.string().optional(),
  check: z.object({ doneBytes: z.number(), totalBytes: z.number() }).optional(),
  channels: z.array(
    z.object({
      channel: z.string().default(''),
      problem: z.string().nullable(),
      code: z.string().optional(),
    }),
  ),
});

export interface Readiness extends z.output<typeof readinessSchema> {
  readonly ready: boolean;
}

export const parseReadiness = (ready: boolean, body: unknown): Readiness => ({
  ...(readinessSchema.safeParse(body).data ?? { channels: [] }),
  ready,
});

/** Returns null if the operations listener at this URL does not respond. */
export async function fetchReadiness(operations: string): Promise<Readiness | null> {
  try {
    const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS);
    const response = await fetch(`${operations}/readyz`, { signal });
    return parseReadiness(response.ok, await response.json());
  } catch {
    return null;
  }
}

/** Returns whether the orderer has opened its channels and can serve administrative requests. */
export const isOpen = ({ code, channels }: Readiness): boolean =>
  [code, ...channels.map((channel) => channel.code)].every((each) => each !== 'NOT_OPEN');

/** Returns the first reported problem, or null. */
export function firstProblem({ problem, channels }: Readiness): string | null {
  const first = channels.find((each) => each.problem !== null);
  return first === undefined ? (problem ?? null) : `${first.channel}: ${first.problem}`;
}
