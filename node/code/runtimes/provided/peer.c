/*
 * On the host's network, any local process can connect to the bridge, and could take events or forge responses. The
 * Runtime API has no credentials, and functions may share a user, so a client must be a descendant of the bridge.
 */
#include "bridge.h"

#include <dirent.h>

/* How many times to search the kernel's socket list. One search can miss entries while other sockets close. */
#define LOOKUPS 3

/* Returns the inode of the client's socket, or 0. `prefix` precedes IPv4 addresses in `list` (proc_net(5)). */
static unsigned long find_inode(const char *list, const char *prefix, const struct sockaddr_in *client,
                                const struct sockaddr_in *server) {
  char ends[128], line[512];
  int length = snprintf(ends, sizeof ends, ": %s%08X:%04X %s%08X:%04X ", prefix, client->sin_addr.s_addr,
                        ntohs(client->sin_port), prefix, server->sin_addr.s_addr, ntohs(server->sin_port));
  FILE *file = fopen(list, "re");
  if (file == NULL) return 0;
  unsigned long inode = 0;
  while (inode == 0 && fgets(line, sizeof line, file) != NULL) {
    const char *found = strstr(line, ends);
    if (found != NULL) sscanf(found + length, "%*s %*s %*s %*s %*s %*s %lu", &inode);
  }
  fclose(file);
  return inode;
}

struct status read_status(pid_t pid) {
  struct status status = {0};
  char path[32], text[256] = "";
  snprintf(path, sizeof path, "/proc/%d/stat", pid);
  FILE *file = fopen(path, "re");
  if (file == NULL) return status;
  // Search for the last parenthesis, because a process chooses its own name, which may contain parentheses.
  const char *name_end = memrchr(text, ')', fread(text, 1, sizeof text - 1, file));
  fclose(file);
  if (name_end != NULL) sscanf(name_end, ") %*c %d %*d %*d %*d %*d %u", &status.parent, &status.flags);
  return status;
}

static bool is_descendant(pid_t pid) {
  while (pid > 0 && pid != getpid()) pid = read_status(pid).parent;
  return pid > 0;
}

bool is_socket_at(const char *link, unsigned long inode) {
  char wanted[32], target[32];
  int length = snprintf(wanted, sizeof wanted, "socket:[%lu]", inode);
  return readlink(link, target, sizeof target) == length && memcmp(target, wanted, length) == 0;
}

static bool has_socket(pid_t pid, unsigned long inode, char link[LINK_BYTES]) {
  char path[32];
  snprintf(path, sizeof path, "/proc/%d/fd", pid);
  DIR *descriptors = opendir(path);
  if (descriptors == NULL) return false;
  bool is_found = false;
  for (struct dirent *entry; !is_found && (entry = readdir(descriptors)) != NULL;) {
    snprintf(link, LINK_BYTES, "%s/%s", path, entry->d_name);
    is_found = is_socket_at(link, inode);
  }
  closedir(descriptors);
  return is_found;
}

bool find_socket(unsigned long inode, char link[LINK_BYTES]) {
  DIR *processes = opendir("/proc");
  if (processes == NULL) return false;
  bool is_found = false;
  for (struct dirent *entry; !is_found && (entry = readdir(processes)) != NULL;) {
    pid_t pid = atoi(entry->d_name);
    is_found = is_descendant(pid) && has_socket(pid, inode, link);
  }
  closedir(processes);
  return is_found;
}

bool is_descendant_socket(const struct sockaddr_in *client, const struct sockaddr_in *server) {
  unsigned long inode = 0;
  for (int lookup = 0; inode == 0 && lookup < LOOKUPS; lookup++)
    inode = find_inode("/proc/self/net/tcp", "", client, server)
                ?: find_inode("/proc/self/net/tcp6", "0000000000000000FFFF0000", client, server);
  char link[LINK_BYTES];
  return inode != 0 && find_socket(inode, link);
}
