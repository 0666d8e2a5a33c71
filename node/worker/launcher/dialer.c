/*
 * A web server's dialer: a fork of init that connects to the server's port, and hands each socket to a gateway
 * (node/worker/exec/resident/dialer.ts). No process copies the bytes.
 *
 * The function must never have such a socket, because it could make it blocking and stop the gateway. So its bridge,
 * which it controls, only says where the server listens. A false answer leads to a port that it could reach itself.
 *
 * The dialer keeps a copy of each socket, to find out later whether the server can have read a request.
 */
#include "launcher.h"

#include "dialer.h"

#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <time.h>

/* The dialer's first descriptors. */
#define LISTENER 0
#define BRIDGE 1
#define MAX_DESCRIPTORS 65536

/* These must match dialer.ts. Each request but CLOSE gets a reply: a socket with its number, or a fate. */
enum kind { OPEN, CLOSE, EXPLAIN_END, EXPLAIN_RESET, EXPLAIN_REFUSAL };
enum fate { REFUSED = -1, GONE = -2, UNREAD = -3, RESET = -4, MAYBE_READ = -5 };
struct request {
  uint32_t kind, socket;
  /* OPEN: whether the request has side effects. Otherwise the bytes of earlier requests, modulo 2^32. */
  uint32_t argument;
};

/* By descriptor. `gateway` is 0 unless the descriptor is a connection to the server. */
static struct {
  int gateway;
  long aborts;
} connections[MAX_DESCRIPTORS];
static int open_count, has_server_exited;
static long taken;

union control {
  struct cmsghdr header;
  char bytes[CMSG_SPACE(sizeof(int))];
};

void send_descriptor(int to, int32_t number, int fd) {
  union control control = {{.cmsg_len = CMSG_LEN(sizeof fd), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS}};
  memcpy(CMSG_DATA(&control.header), &fd, sizeof fd);
  struct msghdr message = {.msg_iov = &(struct iovec){&number, sizeof number},
                           .msg_iovlen = 1,
                           .msg_control = &control,
                           .msg_controllen = fd < 0 ? 0 : sizeof control};
  /* A recipient must not wait for a reply that was never sent. */
  if (sendmsg(to, &message, MSG_NOSIGNAL) < 0) shutdown(to, SHUT_RDWR);
}

int receive_descriptor(int from, int *fd) {
  union control control = {0};
  int32_t ignored;
  struct msghdr message = {.msg_iov = &(struct iovec){&ignored, sizeof ignored},
                           .msg_iovlen = 1,
                           .msg_control = &control,
                           .msg_controllen = sizeof control};
  ssize_t length;
  while ((length = recvmsg(from, &message, MSG_CMSG_CLOEXEC)) < 0 && errno == EINTR) {
  }
  *fd = -1;
  if (length > 0 && message.msg_controllen > 0) memcpy(fd, CMSG_DATA(&control.header), sizeof *fd);
  return length > 0;
}

/* Returns false for the message that the server has exited, which may come once. */
static int hear(struct answer *answer) {
  if (recv(BRIDGE, answer, sizeof *answer, 0) != sizeof *answer) _exit(0);
  if (answer->is_exit && has_server_exited++) _exit(0);
  return !answer->is_exit;
}

static struct answer ask(enum topic topic, long aborts) {
  struct question question;
  struct answer answer;
  /* The padding would show the bridge a part of this process's memory. */
  memset(&question, 0, sizeof question);
  question.topic = topic;
  question.aborts = aborts;
  send(BRIDGE, &question, sizeof question, MSG_NOSIGNAL);
  while (!hear(&answer)) {
  }
  return answer;
}

static enum fate refuse(void) { return ask(REFUSAL, 0).is_yes ? REFUSED : GONE; }

/* Returns a connection, or a fate. */
static int open_connection(int gateway, int has_side_effects) {
  static struct answer server;
  static time_t counted_at;
  /* An older count of aborts only makes a request seem read. */
  int needs_count = has_side_effects && (server.aborts < 0 || time(NULL) != counted_at || !server.is_private);
  if (needs_count) counted_at = time(NULL);
  if (needs_count || !server.is_private) server = ask(needs_count ? LOCATE_AND_COUNT : LOCATE, 0);
  int fd = server.is_yes ? dial_loopback(server.port, server.is_ipv6, server.is_wildcard, SOCK_NONBLOCK) : -1, error = 0;
  if (fd < 0) return refuse();
  /* On loopback, the handshake has ended by now unless the server's backlog is full. */
  getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &(socklen_t){sizeof error});
  /* Another program could have taken a shared port between the answer and the connection. */
  if (!server.is_private && ask(LOCATE, 0).inode != server.inode) error = ECONNREFUSED;
  if (error != 0 || fd >= MAX_DESCRIPTORS) {
    close(fd);
    return error == ECONNREFUSED ? refuse() : UNREAD;
  }
  connections[fd].gateway = gateway;
  connections[fd].aborts = has_side_effects ? server.aborts : -1;
  open_count++;
  if (taken++ == 0) ask(TAKEN, 0);
  return fd;
}

static void close_connection(int fd) {
  connections[fd].gateway = 0;
  open_count--;
  close(fd);
}

/* The kernel counts the SYN as a byte. */
static int has_acknowledged_only(int fd, uint32_t bytes) {
  struct tcp_info info = {0};
  getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){sizeof info});
  return info.tcpi_bytes_acked > 0 && (uint32_t)(info.tcpi_bytes_acked - 1) == bytes;
}

/* Every doubt counts as read. node/code/runtimes/http/unread.c gives the reasons. */
static enum fate fate_of(enum kind kind, int fd, uint32_t earlier_bytes) {
  int is_new = earlier_bytes == 0;
  if (kind == EXPLAIN_END &&
      !(has_acknowledged_only(fd, earlier_bytes) && meets_reset(fd) && has_acknowledged_only(fd, earlier_bytes)))
    return MAYBE_READ;
  /* A request that ends every server that reads it must not move from instance to instance. */
  if (is_new && --taken == 0) ask(UNTAKEN, 0);
  if (kind == EXPLAIN_REFUSAL) return refuse();
  return kind == EXPLAIN_END || (is_new && ask(WAS_NEVER_ACCEPTED, connections[fd].aborts).is_yes) ? UNREAD : RESET;
}

/* Handles one request. Returns false if the gateway has left. */
static int serve(int gateway) {
  struct request request;
  if (recv(gateway, &request, sizeof request, MSG_WAITALL) != sizeof request) return 0;
  if (request.kind == OPEN) {
    int opened = open_connection(gateway, request.argument != 0);
    send_descriptor(gateway, opened, opened);
  } else if (request.socket >= MAX_DESCRIPTORS || connections[request.socket].gateway != gateway) return 0;
  else if (request.kind == CLOSE) close_connection((int)request.socket);
  else send_descriptor(gateway, fate_of(request.kind, (int)request.socket, request.argument), -1);
  return 1;
}

static void drop_gateway(int gateway) {
  for (int fd = 0, left = open_count; left > 0; fd++) {
    left -= connections[fd].gateway != 0;
    if (connections[fd].gateway == gateway) close_connection(fd);
  }
  close(gateway);
}

static void watch_input(int poller, int fd) {
  if (epoll_ctl(poller, EPOLL_CTL_ADD, fd, &(struct epoll_event){.events = EPOLLIN, .data.fd = fd}) < 0) _exit(1);
}

/* The bridge outlives its server for a moment, until the fates of the last requests are known. */
static _Noreturn void run_dialer(void) {
  int poller = epoll_create1(0);
  watch_input(poller, LISTENER);
  watch_input(poller, BRIDGE);
  for (struct epoll_event ready; !has_server_exited || open_count > 0;) {
    struct answer unasked;
    if (epoll_wait(poller, &ready, 1, -1) != 1) continue;
    if (ready.data.fd == LISTENER) watch_input(poller, accept(LISTENER, NULL, NULL));
    else if (ready.data.fd == BRIDGE && hear(&unasked)) break;
    else if (ready.data.fd != BRIDGE && !serve(ready.data.fd)) drop_gateway(ready.data.fd);
  }
  _exit(0);
}

int listen_for_gateways(const char *path) {
  const char *name = strrchr(path, '/');
  char parent[PATH_MAX];
  snprintf(parent, sizeof parent, "%.*s/", (int)(name - path), path);
  int directory = open(parent, O_PATH | O_DIRECTORY | O_CLOEXEC), fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  /* The whole path may be too long for a socket address. */
  struct sockaddr_un address = {.sun_family = AF_UNIX};
  snprintf(address.sun_path, sizeof address.sun_path, "/proc/self/fd/%d%s", directory, name);
  mode_t mask = umask(077);
  MUST_AT(path, bind(fd, (struct sockaddr *)&address, sizeof address));
  umask(mask);
  MUST(listen(fd, SOMAXCONN));
  close(directory);
  return fd;
}

/* The supervisor of private ports sends its network namespace before the bridge exists. */
static void enter_private_network(void) {
  int network;
  if (!receive_descriptor(BRIDGE, &network) || setns(network, CLONE_NEWNET) < 0) _exit(1);
  close(network);
}

int start_dialer(const struct spec *spec, int listener) {
  int ends[2];
  MUST(socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends));
  pid_t dialer = fork();
  MUST(dialer);
  if (dialer == 0) {
    dup2(listener, LISTENER);
    dup2(ends[0], BRIDGE);
    syscall(SYS_close_range, BRIDGE + 1, ~0U, 0);
    if (spec->private_port != NULL) enter_private_network();
    if (spec->user != NULL) {
      uid_t uid;
      gid_t gid;
      parse_user(spec->user, &uid, &gid);
      /* The node's API trusts some owners of sockets, so these belong to the function's user. */
      create_files_as(uid, gid);
      if ((uid_t)syscall(SYS_setfsuid, -1) != uid) _exit(1);
    }
    keep_capabilities(0);
    prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
    prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0);
    run_dialer();
  }
  int bridge_end = fcntl(ends[1], F_DUPFD_CLOEXEC, DIALER_FD + 1);
  MUST(bridge_end);
  close(ends[0]);
  close(ends[1]);
  close(listener);
  return bridge_end;
}
