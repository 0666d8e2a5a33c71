/*
 * The pool of idle connections for posting events. When a frozen server resumes, its overdue keep-alive timers fire
 * and could close a connection during the next request. Such timers last at least a second, so the pool retains a
 * connection for less than a second.
 */
#include "server.h"

#include <poll.h>
#include <pthread.h>
#include <stdio_ext.h>

#define IDLE_SECONDS 0.9
#define SWEEP_MICROSECONDS 300000
/* Equals the highest concurrency that a function may have. */
#define MAX_IDLE 1000

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t returned = PTHREAD_COND_INITIALIZER;
/* The idle connections, with the most recently used one last. */
static struct {
  FILE *stream;
  double since;
} idle[MAX_IDLE];
static int count;

static void close_expired(void) {
  int expired = 0;
  while (expired < count && monotonic_seconds() - idle[expired].since > IDLE_SECONDS) fclose(idle[expired++].stream);
  memmove(idle, idle + expired, (count -= expired) * sizeof *idle);
}

FILE *take_connection(void) {
  FILE *stream = NULL;
  pthread_mutex_lock(&lock);
  close_expired();
  while (stream == NULL && count > 0) {
    stream = idle[--count].stream;
    if (poll(&(struct pollfd){.fd = fileno(stream), .events = POLLIN}, 1, 0) == 0) break;
    fclose(stream);
    stream = NULL;
  }
  pthread_mutex_unlock(&lock);
  return stream ?: fdopen(connect_to_server(), "r");
}

void return_connection(FILE *stream) {
  // Discard any bytes after this response, so that they are not read as the start of the next response.
  __fpurge(stream);
  pthread_mutex_lock(&lock);
  if (count == MAX_IDLE) fclose(stream);
  else idle[count].stream = stream, idle[count++].since = monotonic_seconds();
  pthread_cond_signal(&returned);
  pthread_mutex_unlock(&lock);
}

void *sweep_connections(void *unused) {
  for (;; usleep(SWEEP_MICROSECONDS)) {
    pthread_mutex_lock(&lock);
    close_expired();
    while (count == 0) pthread_cond_wait(&returned, &lock);
    pthread_mutex_unlock(&lock);
  }
  return unused;
}
