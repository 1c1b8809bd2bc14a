/* Reports 16 KiB memory pages, as on Apple silicon. Only LMDB is told, because Node.js needs the
 * real size to map memory. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <string.h>
#include <unistd.h>

extern long __sysconf(int name);

long sysconf(int name) {
  Dl_info caller;
  if (name != _SC_PAGESIZE || !dladdr(__builtin_return_address(0), &caller)) return __sysconf(name);
  return strstr(caller.dli_fname, "/@lmdb/") ? 16384 : __sysconf(name);
}
