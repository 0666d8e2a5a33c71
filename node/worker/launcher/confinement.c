/*
 * Keeps a program on the node's network from taking the node's ports, and from its abstract Unix sockets. The firewall
 * (node/worker/firewall/) restricts what the program sends, and sees neither of these.
 *
 * A call that the supervisor lets continue may run with another address or socket than the supervisor saw, because a
 * second thread can change both (seccomp_unotify(2)). The supervisor therefore executes these calls itself, on its own
 * copies. Only connect continues, which is harmless in either namespace. If the program kills the supervisor, all of
 * these calls fail.
 */
#include "supervisor.h"

#include <fcntl.h>
#include <linux/capability.h>
#include <linux/netlink.h>
#include <netinet/in.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <unistd.h>

#define LOAD(field) BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, field))
#define LOAD_TYPE LOAD(args[1]), BPF_STMT(BPF_ALU | BPF_AND | BPF_K, 0xf)
#define RETURN(action) BPF_STMT(BPF_RET | BPF_K, action)
/* Skips the next `count` statements unless the accumulator has this value. */
#define IF(value, count) BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, value, 0, count)
#define ALLOW RETURN(SECCOMP_RET_ALLOW)
#define NOTIFY RETURN(SECCOMP_RET_USER_NOTIF)
#define REFUSE(error) RETURN(SECCOMP_RET_ERRNO | error)

static struct sock_filter rules[] = {
    LOAD(nr),
    IF(SYS_bind, 1), NOTIFY,
    IF(SYS_listen, 1), NOTIFY,
    IF(SYS_connect, 1), NOTIFY,
    /* A listener of the program's own would get these notifications once the supervisor is dead. */
    IF(SYS_seccomp, 4), LOAD(args[1]), BPF_JUMP(BPF_JMP | BPF_JSET | BPF_K, SECCOMP_FILTER_FLAG_NEW_LISTENER, 0, 1),
        REFUSE(EBUSY), ALLOW,
    /* A pair of streams stays connected. Any other socket can send to a name. */
    IF(SYS_socketpair, 10), LOAD(args[0]), BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, AF_UNIX, 1, 0), REFUSE(EAFNOSUPPORT),
        LOAD_TYPE, IF(SOCK_STREAM, 1), ALLOW, IF(SOCK_SEQPACKET, 1), ALLOW, NOTIFY,
    BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_socket, 1, 0), ALLOW,
    LOAD(args[0]),
    IF(AF_UNIX, 1), NOTIFY,
    /* Resolvers ask for the node's addresses. */
    IF(AF_NETLINK, 4), LOAD(args[2]), IF(NETLINK_ROUTE, 1), ALLOW, NOTIFY,
    /* Other protocols, such as SCTP and MPTCP, have other ways to bind. Their clients fall back to TCP. */
    LOAD_TYPE,
    IF(SOCK_STREAM, 6), LOAD(args[2]), IF(0, 1), ALLOW, IF(IPPROTO_TCP, 1), ALLOW, REFUSE(EPROTONOSUPPORT),
    IF(SOCK_DGRAM, 5), LOAD(args[2]), IF(0, 1), ALLOW, IF(IPPROTO_UDP, 1), ALLOW,
    REFUSE(EPROTONOSUPPORT),
};
const struct sock_fprog CONFINING_FILTER = {sizeof rules / sizeof *rules, rules};

/* The port has the same offset in the addresses of both IP versions. */
union address {
  struct sockaddr any;
  struct sockaddr_in v4;
  struct sockaddr_in6 v6;
  struct sockaddr_un local;
  struct sockaddr_storage storage;
};

static int error_of(long result) { return result < 0 ? errno : 0; }

static int is_inet(int fd) { return option_of(fd, SO_DOMAIN) == AF_INET || option_of(fd, SO_DOMAIN) == AF_INET6; }

/* Gives the program a copy of `fd`. Returns its number there, or -1. */
static int give(const struct seccomp_notif *call, int fd, uint32_t flags) {
  struct seccomp_notif_addfd copy = {.id = call->id,
                                     .flags = flags,
                                     .srcfd = (uint32_t)fd,
                                     .newfd_flags = call->data.args[1] & SOCK_CLOEXEC ? O_CLOEXEC : 0};
  return ioctl(notifications, SECCOMP_IOCTL_NOTIF_ADDFD, &copy);
}

/* A socket stays in the namespace of its creator, and so do the abstract names that it uses. */
static int create_socket(const struct seccomp_notif *call) {
  int fd = socket((int)call->data.args[0], (int)call->data.args[1], (int)call->data.args[2]);
  int error = fd < 0 ? errno : error_of(give(call, fd, SECCOMP_ADDFD_FLAG_SEND));
  close(fd);
  return error;
}

static int create_pair(const struct seccomp_notif *call) {
  int ours[2], theirs[2], error = 0;
  if (socketpair((int)call->data.args[0], (int)call->data.args[1], (int)call->data.args[2], ours) < 0) return errno;
  for (int i = 0; i < 2; i++) {
    if (error == 0) error = error_of(theirs[i] = give(call, ours[i], 0));
    close(ours[i]);
  }
  struct iovec from = {theirs, sizeof theirs}, to = {(void *)call->data.args[3], sizeof theirs};
  return error ?: error_of(process_vm_writev((pid_t)call->pid, &from, 1, &to, 1, 0));
}

static void set_effective(uint32_t capabilities) {
  struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
  struct __user_cap_data_struct sets[2] = {{.effective = capabilities, .permitted = 1U << CAP_SYS_PTRACE}};
  if (syscall(SYS_capset, &header, sets) < 0) _exit(1);
}

/* Creates the socket's file as the caller would. CAP_SYS_PTRACE would let its path lead through the links in /proc/1. */
static int bind_to_path(const struct target *target, const union address *address, socklen_t length) {
  char path[64];
  snprintf(path, sizeof path, "/proc/%d/status", target->call->pid);
  umask((mode_t)read_field(path, "\nUmask:", 8));
  snprintf(path, sizeof path, "/proc/%d/cwd", target->call->pid);
  if (address->local.sun_path[0] != '/' && chdir(path) < 0) return errno;
  set_effective(0);
  int error = error_of(bind(target->fd, &address->any, length));
  set_effective(1U << CAP_SYS_PTRACE);
  (void)!chdir("/");
  return error;
}

static int is_loopback(const union address *address) {
  if (address->any.sa_family == AF_INET6) return IN6_IS_ADDR_LOOPBACK(&address->v6.sin6_addr);
  return ntohl(address->v4.sin_addr.s_addr) >> 24 == IN_LOOPBACKNET;
}

static int execute_bind(struct target *target) {
  const struct seccomp_notif *call = target->call;
  union address address = {0};
  socklen_t length = (socklen_t)call->data.args[2];
  if (length > sizeof address) return EINVAL;
  struct iovec ours = {&address, length}, theirs = {(void *)call->data.args[1], length};
  if (process_vm_readv((pid_t)call->pid, &ours, 1, &theirs, 1, 0) < 0) return errno;
  if (option_of(target->fd, SO_DOMAIN) == AF_UNIX) {
    if (address.local.sun_path[0] != 0) return bind_to_path(target, &address, length);
    if (!is_in_private_network(target->fd)) return EPERM;
  } else if (is_inet(target->fd) && option_of(target->fd, SO_TYPE) != SOCK_STREAM) {
    /* This is a server for the program itself, which would never get a datagram. */
    if (address.v4.sin_port != 0 && is_loopback(&address)) return EACCES;
    /* Resolvers bind random ports, and then need the node's network. The kernel chooses one for them. */
    address.v4.sin_port = 0;
  } else if (is_inet(target->fd) && address.v4.sin_port != 0) {
    is_private[ntohs(address.v4.sin_port)] = 1;
    int error = is_in_private_network(target->fd) ? 0 : replace_socket(target);
    if (error != 0) return error;
  }
  return error_of(bind(target->fd, &address.any, length));
}

/* A socket that was bound to port 0 could still have become a client's. It moves now, and keeps its address. */
static int execute_listen(struct target *target) {
  union address address = {0};
  socklen_t length = sizeof address;
  int is_tcp = is_inet(target->fd) && option_of(target->fd, SO_TYPE) == SOCK_STREAM;
  if (is_tcp && !is_in_private_network(target->fd)) {
    int error = error_of(getsockname(target->fd, &address.any, &length)) ?: replace_socket(target);
    if (error != 0) return error;
    if (bind(target->fd, &address.any, length) < 0) return errno;
  }
  if (listen(target->fd, (int)target->call->data.args[1]) < 0) return errno;
  if (is_tcp && getsockname(target->fd, &address.any, &length) == 0) is_private[ntohs(address.v4.sin_port)] = 1;
  return 0;
}

static int execute_on_socket(const struct seccomp_notif *call) {
  struct target target;
  int error = open_target(call, &target);
  if (error == 0) error = call->data.nr == SYS_bind ? execute_bind(&target) : execute_listen(&target);
  close_target(&target);
  return error;
}

void execute_confined(const struct seccomp_notif *call) {
  int error = call->data.nr == SYS_socket       ? create_socket(call)
              : call->data.nr == SYS_socketpair ? create_pair(call)
                                                : execute_on_socket(call);
  /* A new socket is itself the response. */
  if (call->data.nr == SYS_socket && error == 0) return;
  ioctl(notifications, SECCOMP_IOCTL_NOTIF_SEND, &(struct seccomp_notif_resp){.id = call->id, .error = -error});
}
