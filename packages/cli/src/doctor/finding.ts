/** A `cairn doctor` finding: a message, and a remedy if something is wrong. */
import { getOrCreate } from '@cairn/platform';

export type FindingState = 'ok' | 'warning' | 'problem';

export interface Finding {
  /** The name of the check. Scripts depend on these names, so they must not change. */
  readonly check: CheckName;
  readonly subject: string;
  readonly state: FindingState;
  readonly message: string;
  /** The suggested fix, or null if no action is needed. */
  readonly remedy: string | null;
}

export type CheckName =
  | 'node'
  | 'nats-program'
  | 'cluster'
  | 'console'
  | 'configuration'
  | 'keys'
  | 'genesis'
  | 'data'
  | 'disk'
  | 'read-ahead'
  | 'archive'
  | 'ports'
  | 'readiness'
  | 'access'
  | 'nats'
  | 'routes'
  | 'sites'
  | 'login'
  | 'expiry'
  | 'permissions'
  | 'channel'
  | 'clocks';

export type Diagnosis = readonly [state: FindingState, message: string, remedy?: string];

export const finding = (
  check: CheckName,
  subject: string,
  ...[state, message, remedy]: Diagnosis
): Finding => ({ check, subject, state, message, remedy: remedy ?? null });

export interface CollapsedFinding extends Finding {
  readonly others: readonly string[];
}

/** Groups up to this size are listed individually. */
const SIMILAR_LISTED_MAX = 3;

/**
 * Collapses similar findings, so that hundreds of channels with one problem do not hide the rest.
 */
export function collapseSimilar(findings: readonly Finding[]): CollapsedFinding[] {
  const groups = new Map<string, Finding[]>();
  for (const each of findings) getOrCreate(groups, kindOf(each), () => []).push(each);
  return [...groups.values()].flatMap((alike): CollapsedFinding[] => {
    if (alike.length <= SIMILAR_LISTED_MAX) return alike.map((each) => ({ ...each, others: [] }));
    return [{ ...alike[0]!, others: alike.slice(1).map(({ subject }) => subject) }];
  });
}

function kindOf({ check, subject, state, message, remedy }: Finding): string {
  const channel = subject.split(', ').at(-1)!;
  const kind = message.replaceAll(channel, '').replace(/\d+/g, '#');
  return JSON.stringify([check, state, remedy, kind]);
}

export const isProblem = ({ state }: Finding): boolean => state === 'problem';
