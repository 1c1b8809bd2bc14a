/*
 * Preloaded into the process that copies a backup, pauses it once. It creates the file $PAUSE_FILE,
 * and waits until the test has deleted that file. $PAUSE_WHILE selects the moment:
 *
 * - "opening": LMDB has read the header of the data file, and is about to map the file.
 * - "copying": LMDB has chosen its snapshot, and is about to write the first pages.
 */
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

static void pause_while(const char *step) {
  static int has_paused;
  if (has_paused || strcmp(step, getenv("PAUSE_WHILE")) != 0) return;
  has_paused = 1;
  close(creat(getenv("PAUSE_FILE"), 0600));
  while (access(getenv("PAUSE_FILE"), F_OK) == 0) usleep(5000);
}

void *mmap(void *address, size_t length, int protection, int flags, int file, off_t offset) {
  if (protection == PROT_READ && (flags & MAP_SHARED)) pause_while("opening");
  return (void *)syscall(SYS_mmap, address, length, protection, flags, file, offset);
}

void *mmap64(void *address, size_t length, int protection, int flags, int file, off64_t offset) {
  return mmap(address, length, protection, flags, file, offset);
}

ssize_t write(int file, const void *bytes, size_t length) {
  if (length >= 4096) pause_while("copying");
  return syscall(SYS_write, file, bytes, length);
}
