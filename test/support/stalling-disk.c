/*
 * Preloaded: while the file named by STALL_FILE exists, syncs and synced writes do not return. If the
 * file contains a number, each of them takes that many more milliseconds instead.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static void stall(void) {
  const char *path = getenv("STALL_FILE");
  FILE *file = path == NULL ? NULL : fopen(path, "r");
  if (file == NULL) return;
  int delayMs = 0;
  int isSlow = fscanf(file, "%d", &delayMs) == 1;
  fclose(file);
  if (isSlow) usleep(delayMs * 1000);
  else while (access(path, F_OK) == 0) usleep(10000);
}

int fdatasync(int file) {
  stall();
  int (*real)(int) = dlsym(RTLD_NEXT, "fdatasync");
  return real(file);
}

ssize_t pwrite64(int file, const void *bytes, size_t length, off64_t offset) {
  if (fcntl(file, F_GETFL) & O_DSYNC) stall();
  ssize_t (*real)(int, const void *, size_t, off64_t) = dlsym(RTLD_NEXT, "pwrite64");
  return real(file, bytes, length, offset);
}

/* Some builds of libuv call the same function by this name. */
ssize_t pwrite(int file, const void *bytes, size_t length, off_t offset) {
  return pwrite64(file, bytes, length, offset);
}
