/* What a web server's dialer (dialer.c) and its bridge (node/code/runtimes/http/answers.c) share. */
#ifndef FSCHED_DIALER_H
#define FSCHED_DIALER_H
#include <netinet/in.h>

#include <errno.h>
#include <linux/tcp.h>
#include <poll.h>
#include <stdint.h>
#include <sys/socket.h>
#include <unistd.h>

/* The bridge's end of a SOCK_SEQPACKET pair, on which it answers the dialer's questions. */
#define DIALER_FD 7
#define RESET_WAIT_MS 10

enum topic {
  /* Yes if the server listens. The second also reads `aborts`. */
  LOCATE,
  LOCATE_AND_COUNT,
  /* The server has taken its first connection, or has turned out to have read none. */
  TAKEN,
  UNTAKEN,
  /* The port has refused a connection. Yes if the server has ever taken a request. */
  REFUSAL,
  WAS_NEVER_ACCEPTED
};

struct question {
  enum topic topic;
  long aborts;
};

/* The fields are plain integers, so that any bytes are a valid answer. */
struct answer {
  /* Set in the one message that answers no question: the server has exited. */
  uint8_t is_exit;
  uint8_t is_yes, is_ipv6, is_wildcard;
  /* Whether no other program can take the port. */
  uint8_t is_private;
  uint16_t port;
  unsigned long inode;
  long aborts;
};

/* Returns a socket, or -1. With SOCK_NONBLOCK, the connection may still be in progress. */
static inline int dial_loopback(int port, int is_ipv6, int is_wildcard, int flags) {
  struct sockaddr_in v4 = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
  struct sockaddr_in6 v6 = {.sin6_family = AF_INET6, .sin6_port = htons(port), .sin6_addr = IN6ADDR_LOOPBACK_INIT};
  int fd = socket(is_ipv6 ? AF_INET6 : AF_INET, SOCK_STREAM | SOCK_CLOEXEC | flags, 0);
  if (fd >= 0) {
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    if (connect(fd, is_ipv6 ? (struct sockaddr *)&v6 : (struct sockaddr *)&v4, is_ipv6 ? sizeof v6 : sizeof v4) == 0 ||
        errno == EINPROGRESS)
      return fd;
    int error = errno;
    close(fd);
    errno = error;
  }
  /* Where IPv6 is disabled, a listener on [::] still takes IPv4. */
  return is_ipv6 && is_wildcard && errno != ECONNREFUSED ? dial_loopback(port, 0, 0, flags) : -1;
}

/* Whether bytes that were sent after the server's FIN have met a reset. */
static inline int meets_reset(int fd) { return poll(&(struct pollfd){.fd = fd}, 1, RESET_WAIT_MS) == 1; }

#endif
