/*
 * Keeps the TCP ports of a program private although the program is on the node's network.
 *
 * A supervisor process lives in a network namespace of its own, and is notified of each bind and connect
 * (seccomp_unotify(2)). If the program binds a port, or connects to such a port on loopback, the supervisor replaces
 * the socket with one from that namespace. The system call then continues in the program, with the program's own
 * privileges. All other sockets are untouched, so outbound connections do not change.
 *
 * This protects the program and does not confine it: a program that evades the supervisor only exposes its own port.
 * confinement.c handles the calls of programs that must not be able to.
 */
#include "supervisor.h"

#include <fcntl.h>
#include <linux/capability.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sched.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

/* These date from Linux 5.14 and 5.19, so the headers may lack them. */
#define NETWORK_COOKIE 71
#define WAIT_KILLABLE (1UL << 5)

/* The options that programs set before a bind or a connect. */
static const int COPIED_OPTIONS[][2] = {
    {SOL_SOCKET, SO_REUSEADDR},  {SOL_SOCKET, SO_REUSEPORT},      {SOL_SOCKET, SO_KEEPALIVE},
    {SOL_SOCKET, SO_LINGER},     {SOL_SOCKET, SO_RCVTIMEO},       {SOL_SOCKET, SO_SNDTIMEO},
    {IPPROTO_TCP, TCP_NODELAY},  {IPPROTO_TCP, TCP_DEFER_ACCEPT}, {IPPROTO_TCP, TCP_KEEPIDLE},
    {IPPROTO_TCP, TCP_KEEPINTVL}, {IPPROTO_TCP, TCP_KEEPCNT},     {IPPROTO_IPV6, IPV6_V6ONLY},
    {IPPROTO_IP, IP_FREEBIND},
};

int notifications;
char is_private[65536];
static uint64_t own_network;

int option_of(int fd, int name) {
  int value = 0;
  getsockopt(fd, SOL_SOCKET, name, &value, &(socklen_t){sizeof value});
  return value;
}

static uint64_t network_of(int fd) {
  uint64_t cookie = 0;
  getsockopt(fd, SOL_SOCKET, NETWORK_COOKIE, &cookie, &(socklen_t){sizeof cookie});
  return cookie;
}

int is_in_private_network(int fd) { return network_of(fd) == own_network; }

long read_field(const char *path, const char *field, int base) {
  char text[1024];
  const char *found = read_text(path, text, sizeof text) ? strstr(text, field) : NULL;
  return found == NULL ? -1 : strtol(found + strlen(field), NULL, base);
}

/* Returns the port of the call's address if the call belongs in the private network, or 0, or -1 if unknown. */
static int private_port_of(const struct seccomp_notif *call) {
  union {
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
  } address = {0};
  size_t length = (socklen_t)call->data.args[2] < sizeof address ? (socklen_t)call->data.args[2] : sizeof address;
  struct iovec ours = {&address, length}, theirs = {(void *)call->data.args[1], length};
  if (process_vm_readv((pid_t)call->pid, &ours, 1, &theirs, 1, 0) < 0) return -1;
  int is_v6 = address.v4.sin_family == AF_INET6, port = ntohs(address.v4.sin_port);
  if (!is_v6 && address.v4.sin_family != AF_INET) return 0;
  if (call->data.nr == SYS_bind) return port;
  const struct in6_addr *v6 = &address.v6.sin6_addr;
  uint32_t v4 = ntohl(is_v6 ? v6->s6_addr32[3] : address.v4.sin_addr.s_addr);
  int is_local = is_v6 && !IN6_IS_ADDR_V4MAPPED(v6) ? IN6_IS_ADDR_LOOPBACK(v6) || IN6_IS_ADDR_UNSPECIFIED(v6)
                                                    : v4 == INADDR_ANY || v4 >> 24 == IN_LOOPBACKNET;
  return is_local && is_private[port] ? port : 0;
}

/* Registers `socket` under the program's descriptor number, which epoll uses as part of the key. */
static void register_as(int number, int socket, int poller, struct epoll_event *event) {
  int moved = fcntl(poller, F_DUPFD, number + 1), saved = fcntl(number, F_DUPFD, number + 1);
  if (dup2(socket, number) >= 0) epoll_ctl(moved, EPOLL_CTL_ADD, number, event);
  if (saved >= 0) dup2(saved, number);
  else close(number);
  close(saved);
  close(moved);
}

/* Repeats the old socket's epoll registrations for the new one. nginx, for example, registers before it connects. */
static void copy_registrations(pid_t thread, int process, int number, int old, int new) {
  char path[320], text[256];
  struct stat socket;
  snprintf(path, sizeof path, "/proc/%d/fd", thread);
  DIR *descriptors = fstat(old, &socket) == 0 ? opendir(path) : NULL;
  if (descriptors == NULL) return;
  for (struct dirent *each; (each = readdir(descriptors)) != NULL;) {
    static const char POLLER[] = "anon_inode:[eventpoll]";
    ssize_t length = readlinkat(dirfd(descriptors), each->d_name, text, sizeof text);
    if (length != sizeof POLLER - 1 || memcmp(text, POLLER, sizeof POLLER - 1) != 0) continue;
    snprintf(path, sizeof path, "/proc/%d/fdinfo/%s", thread, each->d_name);
    FILE *info = fopen(path, "re");
    if (info == NULL) continue;
    while (fgets(text, sizeof text, info) != NULL) {
      int target;
      unsigned events;
      unsigned long data, inode;
      if (sscanf(text, "tfd: %d events: %x data: %lx pos:%*d ino:%lx", &target, &events, &data, &inode) != 4) continue;
      if (target != number || inode != socket.st_ino) continue;
      int poller = (int)syscall(SYS_pidfd_getfd, process, atoi(each->d_name), 0);
      register_as(number, new, poller, &(struct epoll_event){.events = events, .data.u64 = data});
      close(poller);
    }
    fclose(info);
  }
  closedir(descriptors);
}

int replace_socket(struct target *target) {
  const struct seccomp_notif *call = target->call;
  int old = target->fd, number = (int)call->data.args[0], flags = fcntl(old, F_GETFL);
  int new = socket(option_of(old, SO_DOMAIN), SOCK_STREAM | (flags & O_NONBLOCK), 0);
  if (new < 0) return errno;
  for (size_t i = 0; i < sizeof COPIED_OPTIONS / sizeof *COPIED_OPTIONS; i++) {
    char value[32];
    socklen_t length = sizeof value;
    if (getsockopt(old, COPIED_OPTIONS[i][0], COPIED_OPTIONS[i][1], value, &length) == 0)
      setsockopt(new, COPIED_OPTIONS[i][0], COPIED_OPTIONS[i][1], value, length);
  }
  char path[64];
  snprintf(path, sizeof path, "/proc/%d/fdinfo/%d", call->pid, number);
  struct seccomp_notif_addfd replacement = {.id = call->id,
                                            .flags = SECCOMP_ADDFD_FLAG_SETFD,
                                            .srcfd = (uint32_t)new,
                                            .newfd = (uint32_t)number,
                                            .newfd_flags = read_field(path, "flags:", 8) & O_CLOEXEC};
  int error = ioctl(notifications, SECCOMP_IOCTL_NOTIF_ADDFD, &replacement) < 0 ? errno : 0;
  if (error == 0 && (flags & O_NONBLOCK)) copy_registrations((pid_t)call->pid, target->process, number, old, new);
  close(old);
  target->fd = new;
  return error;
}

int open_target(const struct seccomp_notif *call, struct target *target) {
  char path[64];
  snprintf(path, sizeof path, "/proc/%d/status", call->pid);
  target->call = call;
  target->process = (int)syscall(SYS_pidfd_open, read_field(path, "\nTgid:", 10), 0);
  target->fd = (int)syscall(SYS_pidfd_getfd, target->process, (int)call->data.args[0], 0);
  return target->fd < 0 ? errno : 0;
}

void close_target(const struct target *target) {
  close(target->fd);
  close(target->process);
}

/* Returns 0 if the call may continue. A call that needs a private socket fails rather than use the node's network. */
static int prepare_call(const struct seccomp_notif *call) {
  int port = private_port_of(call);
  if (port <= 0) return port < 0 ? errno : 0;
  struct target target;
  int error = open_target(call, &target);
  if (error == 0 && option_of(target.fd, SO_TYPE) == SOCK_STREAM && option_of(target.fd, SO_DOMAIN) != AF_UNIX) {
    is_private[port] = 1;
    if (!is_in_private_network(target.fd)) error = replace_socket(&target);
  }
  close_target(&target);
  return error;
}

static _Noreturn void supervise(int is_confined) {
  for (;;) {
    struct seccomp_notif call = {0};
    if (ioctl(notifications, SECCOMP_IOCTL_NOTIF_RECV, &call) < 0) {
      if (errno == EINTR || errno == ENOENT) continue;
      _exit(1);
    }
    if (is_confined && call.data.nr != SYS_connect) {
      execute_confined(&call);
      continue;
    }
    int error = prepare_call(&call);
    struct seccomp_notif_resp response = {
        .id = call.id, .error = -error, .flags = error == 0 ? SECCOMP_USER_NOTIF_FLAG_CONTINUE : 0};
    ioctl(notifications, SECCOMP_IOCTL_NOTIF_SEND, &response);
  }
}

static void enter_private_network(const struct spec *spec, int group, int settings, int dialer) {
  MUST_AT("network namespace", unshare(CLONE_NEWNET));
  open_private_network(settings);
  if (dialer >= 0) send_descriptor(dialer, 0, open("/proc/self/ns/net", O_RDONLY));
  int probe = socket(AF_INET, SOCK_STREAM, 0);
  own_network = network_of(probe);
  MUST_AT("SO_NETNS_COOKIE of Linux 5.14", own_network == 0 ? -1 : close(probe));
  int self = (int)syscall(SYS_pidfd_open, getpid(), 0);
  MUST_AT("pidfd_getfd", syscall(SYS_pidfd_getfd, self, CHANNEL_FD, 0));
  struct rlimit files;
  if (getrlimit(RLIMIT_NOFILE, &files) == 0) setrlimit(RLIMIT_NOFILE, &(struct rlimit){files.rlim_max, files.rlim_max});
  if (group >= 0) MUST_AT(spec->group, write(group, "0", 1));
  MUST(prctl(PR_SET_KEEPCAPS, 1, 0, 0, 0));
  become(spec->user);
  int may_inspect = keep_capabilities(1ULL << CAP_SYS_PTRACE) != 0;
  may_inspect &= read_field("/proc/sys/kernel/yama/ptrace_scope", "", 10) < 3;
  errno = EPERM;
  if (!may_inspect) fail_start_at("access to the program's sockets");
}

/* Filters the calls of this process and its later children. Returns the descriptor for their notifications. */
static int install_filter(int is_confined) {
  /* The program's own filter ends calls of other architectures. Init does not make these calls. */
  struct sock_filter rules[] = {
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_bind, 2, 0),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_connect, 1, 0),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF),
  };
  struct sock_fprog filter = is_confined ? CONFINING_FILTER : (struct sock_fprog){sizeof rules / sizeof *rules, rules};
  unsigned long flags = SECCOMP_FILTER_FLAG_NEW_LISTENER;
  int fd = (int)syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags | WAIT_KILLABLE, &filter);
  if (fd < 0) fd = (int)syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags, &filter);
  MUST_AT("seccomp notifications", fd);
  return fd;
}

int start_port_supervisor(const struct spec *spec, int group, int settings, int dialer) {
  is_private[(uint16_t)atoi(spec->private_port)] = 1;
  if (spec->api_port != NULL) is_private[(uint16_t)atoi(spec->api_port)] = 1;
  int link[2];
  MUST(socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, link));
  /* The supervisor makes the filtered calls itself, so it must exist before the filter does. */
  pid_t supervisor = fork();
  MUST(supervisor);
  if (supervisor == 0) {
    close(link[0]);
    enter_private_network(spec, group, settings, dialer);
    int api = listen_on_loopback(spec->api_port);
    if (!receive_descriptor(link[1], &notifications)) _exit(1);
    send_descriptor(link[1], 0, api);
    notifications = dup2(notifications, 0);
    syscall(SYS_close_range, 1, ~0U, 0);
    supervise(spec->is_confined != NULL);
  }
  close(link[1]);
  close(settings);
  int own = install_filter(spec->is_confined != NULL), api;
  send_descriptor(link[0], 0, own);
  close(own);
  /* A supervisor that fails has reported the cause. */
  if (!receive_descriptor(link[0], &api)) _exit(1);
  close(link[0]);
  return api;
}
