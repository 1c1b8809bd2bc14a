/** Evaluates the timelines with Prometheus. */
import { describe, vi } from 'vitest';
import { hasPromtool, PROMTOOL_TIMEOUT_MS } from './promtool.ts';
import { check } from './synthetic.ts';
import { testTimelines } from './timeline-cases.ts';

vi.setConfig({ testTimeout: PROMTOOL_TIMEOUT_MS });

describe.skipIf(!hasPromtool)('on Prometheus,', () => testTimelines(check));
