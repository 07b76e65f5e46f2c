// A library for LD_PRELOAD that delays every read, write and sync of a file whose path contains "/slow-disk-".
// The calling thread sleeps, as it would on a real disk. A read that asks only for cached data finds none.
// Page faults on a mapped file, such as an index, are not delayed.

#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/types.h>

// unistd.h declares the functions below with other parameter types.
ssize_t readlink(const char *, char *, size_t);
int usleep(unsigned);

static int is_slow_path(const char *path) { return strstr(path, "/slow-disk-") != NULL; }

static int is_slow_file(long descriptor) {
  char link[32], path[4096] = {0};
  snprintf(link, sizeof link, "/proc/self/fd/%d", (int)descriptor);
  return readlink(link, path, sizeof path - 1) > 0 && is_slow_path(path);
}

// On x64 and arm64, every argument of these functions is passed in a register.
typedef long (*call)(long, long, long, long, long, long, long);

#define DELAY(name, is_slow)                          \
  long name(long a, long b, long c, long d) {         \
    static call real;                                 \
    if (!real) real = (call)dlsym(RTLD_NEXT, #name);  \
    if (is_slow) usleep(DELAY_MS * 1000);             \
    return real(a, b, c, d, 0, 0, 0);                 \
  }

DELAY(pread, is_slow_file(a))
DELAY(pread64, is_slow_file(a))
DELAY(pwrite, is_slow_file(a))
DELAY(pwrite64, is_slow_file(a))
DELAY(pwritev, is_slow_file(a))
DELAY(pwritev64, is_slow_file(a))
DELAY(fsync, is_slow_file(a))
DELAY(fdatasync, is_slow_file(a))
DELAY(fallocate, is_slow_file(a))
DELAY(fallocate64, is_slow_file(a))
DELAY(ftruncate64, is_slow_file(a))
DELAY(open64, is_slow_path((const char *)a))
DELAY(unlink, is_slow_path((const char *)a))

long syscall(long number, long a, long b, long c, long d, long e, long f) {
  static call real;
  if (!real) real = (call)dlsym(RTLD_NEXT, "syscall");
  if (number != SYS_preadv2 || !is_slow_file(a)) return real(number, a, b, c, d, e, f);
  errno = EAGAIN;
  return -1;
}
