/**
 * Keeps freed memory in the process, because frames and blocks are large and live for a moment.
 *
 * The allocator of glibc takes each large buffer from the system and returns it when it is freed, as
 * it does with more than 128 KiB at the end of its heap. The system then clears every page again:
 * under full load that took a fifth of all processor time (`npm run bench -- peers`).
 * Both limits rise when a larger buffer is freed, and never fall (`M_MMAP_THRESHOLD` in mallopt(3)).
 */

/** The largest that raises the limits, less what the allocator adds to it. */
const BYTES = 32 * 1024 * 1024 - 64 * 1024;

let isKept = false;

/** Up to 64 MiB then stay in the process. The buffer itself costs none: it is never written. */
export function keepFreedMemory(): void {
  if (isKept) return;
  isKept = true;
  // A bundler would remove `new ArrayBuffer` as an expression without effect.
  Buffer.allocUnsafeSlow(BYTES);
}
