/*
 * Preloaded into a process, delays each shared read-only mapping. LMDB maps its data file in the
 * middle of opening it, so this imitates a process that loses the CPU there.
 * Compile it with -DDELAY_MICROSECONDS=N.
 */
#define _GNU_SOURCE
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

void *mmap(void *address, size_t length, int protection, int flags, int file, off_t offset) {
  if (protection == PROT_READ && (flags & MAP_SHARED)) usleep(DELAY_MICROSECONDS);
  return (void *)syscall(SYS_mmap, address, length, protection, flags, file, offset);
}

void *mmap64(void *address, size_t length, int protection, int flags, int file, off64_t offset) {
  return mmap(address, length, protection, flags, file, offset);
}
