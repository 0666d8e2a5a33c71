/* Starts a dialer as the launcher does, and becomes its bridge. Usage: with-dialer SOCKET BRIDGE... */
#include "../../../../../node/worker/launcher/dialer.c"

#include <stdlib.h>

void parse_user(const char *user, uid_t *uid, gid_t *gid) { abort(); }
void create_files_as(uid_t uid, gid_t gid) { abort(); }
uint64_t keep_capabilities(uint64_t mask) { return 0; }
void fail_start_at(const char *path) { abort(); }

int main(int count, char **words) {
  dup2(start_dialer(&(struct spec){0}, listen_for_gateways(words[1])), DIALER_FD);
  return execv(words[2], words + 2);
}
