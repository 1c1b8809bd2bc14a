/** Evaluates the timelines with Prometheus. */
import { describe } from 'vitest';
import { hasPromtool } from './promtool.ts';
import { check } from './synthetic.ts';
import { testTimelines } from './timeline-cases.ts';

describe.skipIf(!hasPromtool)('on Prometheus,', () => testTimelines(check));
