/*
 * A preloaded library that repeats the calls of private-ports.c and confinement.c that a signal has interrupted.
 *
 * A signal can interrupt such a call before the supervisor has received it (seccomp_unotify(2)). The call then fails
 * with EINTR although it has not begun. Programs take an interrupted connect for one in progress, and expect no EINTR
 * from the others. Go and Node need no help, because their handlers have SA_RESTART.
 *
 * It is linked against no C library, and uses only symbols that both glibc and musl have.
 */
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

/* A TCP connect that has begun is left interrupted, as the program may have asked for with an alarm. */
static int has_begun(long number, long fd) {
  unsigned char state = TCP_CLOSE;
  if (number == SYS_connect) syscall(SYS_getsockopt, fd, IPPROTO_TCP, TCP_INFO, &state, &(socklen_t){sizeof state});
  return state != TCP_CLOSE;
}

static int repeat(long number, long first, long second, long third, long fourth) {
  for (int saved = errno;; errno = saved) {
    int result = (int)syscall(number, first, second, third, fourth);
    if (result >= 0 || errno != EINTR || has_begun(number, first)) return result;
  }
}

int socket(int domain, int type, int protocol) { return repeat(SYS_socket, domain, type, protocol, 0); }

int socketpair(int domain, int type, int protocol, int pair[2]) {
  return repeat(SYS_socketpair, domain, type, protocol, (long)pair);
}

int bind(int fd, const struct sockaddr *address, socklen_t length) {
  return repeat(SYS_bind, fd, (long)address, length, 0);
}

int listen(int fd, int backlog) { return repeat(SYS_listen, fd, backlog, 0, 0); }

int connect(int fd, const struct sockaddr *address, socklen_t length) {
  return repeat(SYS_connect, fd, (long)address, length, 0);
}
