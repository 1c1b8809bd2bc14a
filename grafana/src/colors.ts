/** State colors, and the value mappings that replace numbers with text and colors. */
import {
  MappingType,
  SpecialValueMatch,
  type ValueMapping,
} from '@grafana/grafana-foundation-sdk/dashboard';

export interface Threshold {
  /** The lower bound, or null for the base color. */
  readonly from: number | null;
  readonly color: string;
}

export const good = '#56A64B';
export const warning = '#E0B400';
export const bad = '#E02F44';
export const plain = '#8AB8FF';
export const quiet = '#6E7783';

export interface Word {
  readonly text: string;
  readonly color?: string;
}

/** Creates a mapping from values to text and colors. */
export function words(byValue: Readonly<Record<string, Word>>): ValueMapping {
  const options = Object.entries(byValue).map(([value, word], index) => [
    value,
    { text: word.text, color: word.color, index },
  ]);
  return { type: MappingType.ValueToText, options: Object.fromEntries(options) };
}

/** The mapping for `cairn_raft_is_leader`. */
export const leaderWords = words({
  '0': { text: 'no leader', color: bad },
  '1': { text: 'leads', color: plain },
});

export const statusWords = words({
  '-1': { text: 'down', color: bad },
  '0': { text: 'inactive', color: quiet },
  '1': { text: 'active', color: good },
  '2': { text: 'onboarding', color: plain },
  '3': { text: 'failed', color: bad },
});

export const yesOrNo = words({
  '-1': { text: 'down', color: bad },
  '0': { text: 'no', color: bad },
  '1': { text: 'yes', color: good },
});

/** Shows missing values in gray. Grafana would use the base threshold's color, which may be green. */
export const missingAs = (text: string): ValueMapping[] =>
  [SpecialValueMatch.NullAndNan, SpecialValueMatch.Empty].map((match) => ({
    type: MappingType.SpecialValue,
    options: { match, result: { text, color: quiet } },
  }));

/** Credentials that never expire are reported as +Inf, which is above any real timestamp. */
export const neverMapping: ValueMapping = {
  type: MappingType.RangeToText,
  options: { from: 1e12, to: null, result: { text: 'never', color: good, index: 0 } },
};

export const always = (color: string): Threshold[] => [{ from: null, color }];

/** Green at 0, and red from 1. */
export const badFromOne: Threshold[] = [
  { from: null, color: good },
  { from: 1, color: bad },
];
