/*
 * A sandbox's network namespace has only a loopback device. The kernel takes a millisecond or more to create a
 * namespace and destroys namespaces serially, so a namespace is reused if its program sent nothing. Such a program
 * cannot have left data behind, because any data would have passed through the loopback device and shown in its
 * counters.
 */
#include "launcher.h"

#include <fcntl.h>
#include <net/if.h>
#include <netinet/in.h>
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

int open_settings(void) { return open("/proc/sys", O_PATH | O_DIRECTORY | O_CLOEXEC); }

void open_private_network(int settings) {
  struct ifreq request = {.ifr_name = "lo", .ifr_flags = IFF_UP};
  int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  MUST(fd);
  MUST(ioctl(fd, SIOCSIFFLAGS, &request));
  close(fd);
  /* As in Docker, a server may listen on port 80. Nothing else depends on this write, so a failure is ignored. */
  fd = openat(settings, "net/ipv4/ip_unprivileged_port_start", O_WRONLY | O_CLOEXEC);
  (void)!write(fd, "0", 1);
  close(fd);
  close(settings);
}

int listen_on_loopback(const char *port) {
  if (port == NULL) return -1;
  struct sockaddr_in address = {
      .sin_family = AF_INET, .sin_port = htons((uint16_t)atoi(port)), .sin_addr = {htonl(INADDR_LOOPBACK)}};
  int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  MUST(bind(fd, (struct sockaddr *)&address, sizeof address));
  MUST(listen(fd, SOMAXCONN));
  return fd;
}

/* Whether nothing was ever sent in this process's network namespace. False if the counters cannot be read. */
int is_network_unused(void) {
  char text[4096];
  if (!read_text("/proc/self/net/dev", text, sizeof text)) return 0;
  char *loopback = strstr(text, "lo:");
  return loopback != NULL && strtoull(loopback + 3, NULL, 10) == 0;
}
