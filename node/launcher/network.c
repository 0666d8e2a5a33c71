/*
 * A sandbox's network namespace has only a loopback device. The kernel takes a millisecond or more to create a
 * namespace and destroys namespaces serially, so a namespace is reused if its program sent nothing. Such a program
 * cannot have left data behind, because any data would have passed through the loopback device and shown in its
 * counters.
 */
#include "launcher.h"

#include <fcntl.h>
#include <net/if.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

/* The size of the pool of unused namespaces. */
#define MAX_POOLED 32
static int pool[MAX_POOLED], count;

int take_network(void) { return count > 0 ? pool[--count] : -1; }

void release_network(int fd) {
  if (count < MAX_POOLED) pool[count++] = fd;
  else close(fd);
}

/* Opens the network namespace of an init process. */
int open_network(pid_t init) {
  char name[64];
  snprintf(name, sizeof name, "/proc/%d/ns/net", init);
  return open(name, O_RDONLY | O_CLOEXEC);
}

void raise_loopback(void) {
  struct ifreq request = {.ifr_name = "lo", .ifr_flags = IFF_UP};
  int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  MUST(fd);
  MUST(ioctl(fd, SIOCSIFFLAGS, &request));
  close(fd);
}

/* Whether nothing was ever sent in this process's network namespace. False if the counters cannot be read. */
int is_network_unused(void) {
  char text[4096];
  if (!read_text("/proc/self/net/dev", text, sizeof text)) return 0;
  char *loopback = strstr(text, "lo:");
  return loopback != NULL && strtoull(loopback + 3, NULL, 10) == 0;
}
