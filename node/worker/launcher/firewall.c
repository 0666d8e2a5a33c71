/*
 * The keeper of an nftables table: `launcher --firewall PID`, where PID is the `nft -i` that creates the table.
 * node/worker/firewall/table.ts is the other end.
 *
 * The kernel deletes a table with the flag `owner` when its netlink socket closes. This process has a copy of that
 * socket, and outlives the daemon by as long as the launcher may need to kill the programs. It also prints the packets
 * that the table logs, one line each:
 *
 *     group NUMBER                        first, the NFLOG group that it has bound
 *     refused UID PROTOCOL ADDRESS PORT
 *     synced                              for each byte on standard input, after all earlier packets
 */
#include "launcher.h"

#include <arpa/inet.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netfilter/nfnetlink_log.h>
#include <linux/netlink.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#define MAX_DESCRIPTOR 32
/* Administrators number their groups from 0. */
#define FIRST_GROUP 40000
#define GROUPS 1000
/* Enough for an IP header with options, and the ports. */
#define COPIED_BYTES 64

static int copy_netfilter_socket(pid_t pid) {
  int process = (int)syscall(SYS_pidfd_open, pid, 0);
  for (int number = 0; process >= 0 && number < MAX_DESCRIPTOR; number++) {
    int fd = (int)syscall(SYS_pidfd_getfd, process, number, 0), protocol = 0;
    if (fd < 0 && errno != EBADF) break;
    getsockopt(fd, SOL_SOCKET, SO_PROTOCOL, &protocol, &(socklen_t){sizeof protocol});
    if (protocol == NETLINK_NETFILTER) return fd;
    close(fd);
  }
  return -1;
}

/* Returns 0 or an error number, which is EPERM if another program has the group. */
static int bind_group(int log, uint16_t group) {
  struct {
    struct nlmsghdr header;
    struct nfgenmsg target;
    struct nlattr command_header;
    uint8_t command[4];
    struct nlattr mode_header;
    struct nfulnl_msg_config_mode mode;
  } request = {
      {sizeof request, NFNL_SUBSYS_ULOG << 8 | NFULNL_MSG_CONFIG, NLM_F_REQUEST | NLM_F_ACK, 0, 0},
      {AF_UNSPEC, NFNETLINK_V0, htons(group)},
      {NLA_HDRLEN + sizeof(struct nfulnl_msg_config_cmd), NFULA_CFG_CMD},
      {NFULNL_CFG_CMD_BIND},
      {NLA_HDRLEN + sizeof request.mode, NFULA_CFG_MODE},
      {htonl(COPIED_BYTES), NFULNL_COPY_PACKET, 0},
  };
  struct {
    struct nlmsghdr header;
    struct nlmsgerr body;
  } reply;
  if (send(log, &request, sizeof request, 0) < 0 || recv(log, &reply, sizeof reply, 0) < 0) return errno;
  return -reply.body.error;
}

static void print_packet(uint32_t uid, const uint8_t *packet, size_t length) {
  int is_v6 = length > 0 && packet[0] >> 4 == 6;
  size_t header = is_v6 ? 40 : 4 * (packet[0] & 0xfU);
  if (length < 20 || length < header + 4) return;
  char address[INET6_ADDRSTRLEN];
  inet_ntop(is_v6 ? AF_INET6 : AF_INET, packet + (is_v6 ? 24 : 16), address, sizeof address);
  printf("refused %u %d %s %d\n", uid, packet[is_v6 ? 6 : 9], address, packet[header + 2] << 8 | packet[header + 3]);
}

static void print_message(const struct nlmsghdr *message) {
  const char *at = (const char *)NLMSG_DATA(message) + sizeof(struct nfgenmsg);
  const char *end = (const char *)message + message->nlmsg_len;
  const struct nlattr *uid = NULL, *payload = NULL;
  while (end - at >= NLA_HDRLEN) {
    const struct nlattr *each = (const void *)at;
    if (each->nla_len < NLA_HDRLEN || each->nla_len > end - at) return;
    if (each->nla_type == NFULA_UID) uid = each;
    if (each->nla_type == NFULA_PAYLOAD) payload = each;
    at += NLA_ALIGN(each->nla_len);
  }
  if (uid != NULL && payload != NULL)
    print_packet(ntohl(*(const uint32_t *)(uid + 1)), (const uint8_t *)(payload + 1), payload->nla_len - NLA_HDRLEN);
}

static void print_log(int log) {
  static char buffer[65536] __attribute__((aligned(NLMSG_ALIGNTO)));
  /* ENOBUFS says that packets were dropped from the log. */
  for (ssize_t left; (left = recv(log, buffer, sizeof buffer, MSG_DONTWAIT)) > 0 || errno == ENOBUFS;)
    for (struct nlmsghdr *each = (void *)buffer; left > 0 && NLMSG_OK(each, left); each = NLMSG_NEXT(each, left))
      if (each->nlmsg_type == (NFNL_SUBSYS_ULOG << 8 | NFULNL_MSG_PACKET)) print_message(each);
}

static int give_up(const char *what, int error) {
  printf("%s: %s\n", what, strerror(error));
  return 1;
}

int hold_firewall(const char *pid) {
  for (size_t i = 0; i < sizeof IGNORED_SIGNALS / sizeof *IGNORED_SIGNALS; i++) signal(IGNORED_SIGNALS[i], SIG_IGN);
  signal(SIGPIPE, SIG_IGN);
  if (copy_netfilter_socket(atoi(pid)) < 0) return give_up("the socket of nft cannot be copied", errno);
  int log = socket(AF_NETLINK, SOCK_RAW, NETLINK_NETFILTER), error = EPERM, group = FIRST_GROUP;
  while (group < FIRST_GROUP + GROUPS && (error = bind_group(log, (uint16_t)group)) == EPERM) group++;
  if (error != 0) return give_up("NFLOG is not available", error);
  printf("group %d\n", group);
  for (struct pollfd sources[] = {{.fd = 0, .events = POLLIN}, {.fd = log, .events = POLLIN}};;) {
    fflush(stdout);
    if (poll(sources, 2, -1) <= 0) continue;
    print_log(log);
    if (sources[0].revents == 0) continue;
    if (read(0, &(char){0}, 1) != 1) break;
    puts("synced");
  }
  sleep(KILL_WAIT_SECONDS + 2);
  return 0;
}
