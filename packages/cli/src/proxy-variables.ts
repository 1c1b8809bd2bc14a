/** Applies the shared loopback settings to the CLI's process. */
import { makeLoopbackReachable } from '@cairn/platform';

export const bypassProxyForLoopback = (_: NodeJS.ProcessEnv): void => makeLoopbackReachable();
