/* Asks the server whether it is healthy. As in Kubernetes, a status from 200 to 399 means that it is. */
#include "server.h"

#include <errno.h>
#include <sys/socket.h>

#define RESPONSE_SECONDS 10
#define FIRST_DELAY_SECONDS 0.02
#define LONGEST_DELAY_SECONDS 1
#define PERIOD_SECONDS 5
#define MAX_FAILURES 3
#define NO_RESPONSE 0
#define NO_CONNECTION 600

/* Returns the status. A connection that is refused or closed counts as a failure, but one that is silent does not. */
static int probe(const char *path) {
  int fd = connect_to_server();
  FILE *stream = fd < 0 ? NULL : fdopen(fd, "r");
  if (stream == NULL) return NO_CONNECTION;
  setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){.tv_sec = RESPONSE_SECONDS}, sizeof(struct timeval));
  dprintf(fd, "GET %s HTTP/1.1\r\nHost: localhost\r\nUser-Agent: fsched-health\r\nConnection: close\r\n\r\n", path);
  struct message response = {0};
  errno = 0;
  int status = read_response(stream, &response) ? response.status : errno == EAGAIN || errno == EINTR ? NO_RESPONSE : NO_CONNECTION;
  fclose(stream);
  free(response.body.bytes);
  return status;
}

static void report(const char *path, int status, const char *consequence) {
  if (status == NO_RESPONSE || status == NO_CONNECTION)
    dprintf(STDERR_FILENO, "fsched: GET %s got no response%s\n", path, consequence);
  else dprintf(STDERR_FILENO, "fsched: GET %s got the status %d%s\n", path, status, consequence);
}

void await_health(const char *path) {
  double delay = FIRST_DELAY_SECONDS;
  for (int status, reported = -1; (status = probe(path)) == NO_RESPONSE || status >= 400; reported = status) {
    if (status != reported) report(path, status, status == 400 ? "; the server must accept the host localhost" : "");
    usleep(1e6 * delay);
    delay = 2 * delay < LONGEST_DELAY_SECONDS ? 2 * delay : LONGEST_DELAY_SECONDS;
  }
}

/* Silence is no failure, because a server with one thread cannot respond during a long request. */
void *watch_health(void *path) {
  int status = NO_RESPONSE;
  for (int failures = 0; failures < MAX_FAILURES;) {
    /* Several sleeps, so that the time in which the instance is frozen hardly counts. */
    for (int second = 0; second < PERIOD_SECONDS; second++) sleep(1);
    if ((status = probe(path)) != NO_RESPONSE) failures = status >= 400 ? failures + 1 : 0;
  }
  report(path, status, "; after three failures in a row, this instance is replaced");
  retire();
  return NULL;
}
