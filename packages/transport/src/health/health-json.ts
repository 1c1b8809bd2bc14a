/** Parses the JSON form of a channel's health, which frames and `info` headers carry. */
import { count, list, object, oneOf, ordererName, text } from '../protocol/shape.ts';
import { type ProblemCode, problemCodes, problemTable, verdicts } from './problem-table.ts';
import { type ChannelHealth, type HealthProblem, mergeProblems } from './verdict.ts';

/** Bounds the memory and the metric series that another orderer's report can cause. */
const HEALTH_JSON_LENGTH_MAX = 16 * 1024;

/** Accepts any text, because later releases may add codes. */
const codeShape = oneOf(problemCodes).accepting(text.accepts);

const healthShape = object<ChannelHealth>({
  verdict: oneOf(verdicts),
  cause: codeShape.nullable(),
  failuresTolerated: count.nullable(),
  leader: ordererName.nullable(),
  problems: list(object<HealthProblem>({ code: codeShape, members: list(ordererName) })),
});

const isKnown = (code: ProblemCode | null): boolean => Object.hasOwn(problemTable, code ?? '');

/** Returns null for invalid input. Omits the problems of later releases, but keeps the verdict. */
export function parseHealth(json: string | null | undefined): ChannelHealth | null {
  if (!json || json.length > HEALTH_JSON_LENGTH_MAX) return null;
  let value: unknown;
  try {
    value = JSON.parse(json);
  } catch {
    return null;
  }
  if (!healthShape.accepts(value)) return null;
  const { verdict, cause, failuresTolerated, leader } = value;
  const problems = mergeProblems(value.problems.filter(({ code }) => isKnown(code)));
  return { verdict, cause: isKnown(cause) ? cause : null, failuresTolerated, leader, problems };
}
