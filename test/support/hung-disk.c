/* Preloaded into one daemon: its flushes wait while the file that HUNG_DISK names exists. See hung-disk.ts. */
#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static int flush(long call, int fd) {
  const char *flag = getenv("HUNG_DISK");
  while (flag != NULL && access(flag, F_OK) == 0) usleep(20000);
  return syscall(call, fd);
}

int fsync(int fd) { return flush(SYS_fsync, fd); }
int fdatasync(int fd) { return flush(SYS_fdatasync, fd); }
