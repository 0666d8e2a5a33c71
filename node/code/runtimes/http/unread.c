/*
 * Decides whether a server that has ended a connection without a response can have read the request. Only a request
 * that it cannot have read may be sent again, so every doubt counts as read.
 */
#include "server.h"

#include <linux/sockios.h>
#include <stdatomic.h>
#include <sys/ioctl.h>

#define COUNT_WAIT_US 1000
#define RECOUNT_SECONDS 5

static bool is_unacknowledged(int fd, size_t sent) {
  int count;
  return ioctl(fd, SIOCOUTQ, &count) == 0 && (size_t)count >= sent;
}

/*
 * The server's FIN acknowledges all that had arrived by then. A server that has closed only its sending side could
 * still read later bytes, so they must also have met a reset.
 */
bool was_closed_before(int fd, size_t sent) {
  return is_unacknowledged(fd, sent) && meets_reset(fd) && is_unacknowledged(fd, sent);
}

/*
 * Returns how many accepted connections were closed with unread bytes (TCPAbortOnClose) or with a linger time of 0
 * (TCPAbortOnData), or -1 if the kernel counts nothing. See Documentation/networking/snmp_counter.rst.
 */
static long read_aborts(void) {
  FILE *file = open_network_file("netstat");
  char names[8192], values[4096];
  long aborts = 0, segments = 0;
  if (file != NULL && fgets(names, sizeof names, file) && fgets(values, sizeof values, file))
    for (char *name_list = names, *value_list = values; name_list != NULL && value_list != NULL;) {
      char *name = strsep(&name_list, " \n"), *value = strsep(&value_list, " \n");
      if (strcmp(name, "TCPAbortOnClose") == 0 || strcmp(name, "TCPAbortOnData") == 0) aborts += atol(value);
      if (strcmp(name, "TCPOrigDataSent") == 0) segments = atol(value);
    }
  if (file != NULL) fclose(file);
  return segments > 0 ? aborts : -1;
}

long count_aborts(void) {
  static atomic_long aborts = -1, due_at;
  long now = monotonic_seconds();
  if (now >= due_at || aborts < 0) {
    aborts = read_aborts();
    due_at = now + RECOUNT_SECONDS;
  }
  return aborts;
}

/*
 * A closing port resets the connections that nobody has accepted, and no counter changes. Any other reset comes from a
 * server that may have acted on a part of the request, however short that is. One of the counters changes just after
 * the reset, so they are read last.
 */
bool was_never_accepted(long aborts_before) {
  if (aborts_before < 0) return false;
  usleep(COUNT_WAIT_US);
  return !is_listening() && read_aborts() == aborts_before;
}
