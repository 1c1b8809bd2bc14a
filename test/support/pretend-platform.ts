/** Lets a test run the code for another operating system. */
import { onTestFinished } from 'vitest';

/** Replaces `process.platform` until the current test finishes. */
export function pretendPlatform(platform: NodeJS.Platform): void {
  const actual = process.platform;
  Object.defineProperty(process, 'platform', { value: platform });
  onTestFinished(() => void Object.defineProperty(process, 'platform', { value: actual }));
}
