/**
 * Identifies the operating system, for all code that differs between systems. These are functions
 * instead of constants, so that a test can run each system's branch on Linux.
 */

/** Only Linux has `/proc`, abstract sockets and the GNU tools. macOS takes the other branch. */
export const isLinux = (): boolean => process.platform === 'linux';

/** Native Windows has no file modes, signals or `/bin/sh`. WSL counts as Linux. */
export const isWindows = (): boolean => process.platform === 'win32';

/** Returns the name under which native programs are published, such as `darwin-arm64`. */
export const platformName = (): string => `${process.platform}-${process.arch}`;

/**
 * The options of a worker thread that runs a short inline program. By default, V8 reserves up to 512 MiB
 * of address space for each thread's code, and aborts the process if `ulimit -v` prevents that.
 */
export const inlineWorkerOptions = () => ({
  eval: true,
  execArgv: [],
  resourceLimits: { codeRangeSizeMb: 16 },
});
