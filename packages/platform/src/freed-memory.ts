/**
 * Makes the allocator retain freed memory, because frames and blocks are large and short-lived.
 *
 * glibc maps each large buffer separately and returns it to the kernel when it is freed. It also
 * returns free space above 128 KiB at the top of the heap. The kernel then has to zero every page
 * again, which costs a fifth of all CPU time under full load (`npm run bench -- peers`). Both
 * thresholds rise when a larger buffer is freed, and never fall. See `M_MMAP_THRESHOLD` in
 * mallopt(3).
 */

/** The largest allocation that raises the thresholds, minus the allocator's overhead. */
const ALLOCATION_BYTES = 32 * 1024 * 1024 - 64 * 1024;

let isKept = false;

/**
 * Lets the process retain up to 64 MiB. The buffer itself uses no memory, because it is never
 * written.
 */
export function keepFreedMemory(): void {
  if (isKept) return;
  isKept = true;
  // A bundler would remove `new ArrayBuffer` as an expression without side effects.
  Buffer.allocUnsafeSlow(ALLOCATION_BYTES);
}
