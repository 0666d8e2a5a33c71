/*
 * Starts and stops the web server.
 * Usage: server-bridge CALLS RESPONSES MAX_VALUE_BYTES private|supervised|shared DECLARED_PORT PRIVATE_PORT GRACE_MS
 *        EVENT_PATH HEALTH_PATH|listening|worker PROGRAM...
 * The server of Fetch handlers sends the bridge WORK_SIGNAL when work outside its requests begins, and when it ends.
 * A worker has no port, and is ready as soon as it runs. Any call frame asks it to stop.
 */
#include "server.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <spawn.h>
#include <stdatomic.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>

#define DRAIN_SECONDS 0.5
/* From include/linux/sched.h. */
#define PF_EXITING 0x4

static const char *event_path;
static char *health_path;
static bool is_resident, is_worker, is_fetch, has_dialer;
static pid_t child;
static double grace_seconds;
static atomic_int exchanges;
static atomic_long requests;
static atomic_bool is_stopping, is_terminated, has_exited, last_call_failed;

/* What the node has been told. The lock is held while the frame is sent, so that no thread sees the two disagree. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static bool is_ready, is_retired;

double monotonic_seconds(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec + now.tv_nsec / 1e9;
}

void count_exchange(int change) { exchanges += change; }

void count_request(int change) { requests += change; }

bool has_taken_request(void) { return requests > 0; }

bool has_server_exited(void) { return has_exited; }

bool is_server_exiting(void) { return !has_exited && (read_status(child).flags & PF_EXITING) != 0; }

void retire(void) {
  pthread_mutex_lock(&lock);
  if (is_resident && is_ready && !is_retired) {
    send_frame("-", "retire", (struct text){0});
    is_retired = true;
  }
  pthread_mutex_unlock(&lock);
}

void stop_server(bool has_failed) {
  last_call_failed = has_failed;
  is_stopping = true;
  /* The command may be a shell that does not pass the signal on, so the whole process group gets it. */
  if (!has_exited) kill(getpgrp() == getpid() ? 0 : child, SIGTERM);
  for (double end = monotonic_seconds() + grace_seconds; monotonic_seconds() < end;) usleep(10000);
  _exit(has_failed);
}

static void announce(void) {
  pthread_mutex_lock(&lock);
  send_frame("-", "ready", (struct text){0});
  is_ready = true;
  pthread_mutex_unlock(&lock);
}

/* A real-time signal, because those are queued. If two were merged, the reports would be the wrong way round. */
#define WORK_SIGNAL 40

static sem_t busy_signals;

static void note_busy(int number) {
  (void)number;
  sem_post(&busy_signals);
}

static void *report_busy(void *unused) {
  for (unsigned count = 0;;)
    if (sem_wait(&busy_signals) == 0) send_frame("-", count++ % 2 == 0 ? "busy" : "idle", (struct text){0});
  return unused;
}

static void *serve(void *unused) {
  await_server();
  if (health_path != NULL) await_health(health_path);
  announce();
  if (is_resident && is_fetch) start_thread(report_busy, NULL);
  if (has_dialer) serve_dialer();
  if (is_resident && health_path != NULL) start_thread(watch_health, health_path);
  serve_events(event_path);
  return unused;
}

static void *await_stop(void *unused) {
  if (read_call() == NULL) stop_server(false);
  is_terminated = true;
  stop_worker();
  return unused;
}

void fail_to_start(const char *type, const char *message) {
  send_frame("-", "exception", encode_error(type, message));
  _exit(1);
}

/* The exit status of the bridge, after the server has ended with `status`. */
static int conclude(int status) {
  has_exited = true;
  /* A shell ends at once on SIGTERM. The server below it needs its grace period, which the bridge's exit would end. */
  for (int below; is_terminated;) {
    pid_t ended = wait(&below);
    if (ended < 0 && errno != EINTR) break;
    /* A worker's log shows how its program ended, and not the shell. */
    if (ended > 0 && is_worker && WIFSIGNALED(status) && WTERMSIG(status) == SIGTERM) status = below;
  }
  if (is_stopping) return last_call_failed;
  pthread_mutex_lock(&lock);
  if (!is_ready && WIFEXITED(status)) {
    char message[256];
    snprintf(message, sizeof message, "the server exited with status %d before it %s on port %s; %s",
             WEXITSTATUS(status), health_path ? "was healthy" : "accepted a connection", getenv("PORT"),
             WEXITSTATUS(status) == 127 ? "check the command, and declare the package that provides it"
             : WEXITSTATUS(status) == 0 ? "it must stay in the foreground and listen on $PORT"
                                        : "see its output");
    fail_to_start("Runtime.ExitError", message);
  }
  pthread_mutex_unlock(&lock);
  /* A retired process would be stopped, which would hide a worker's own exit status. */
  if (!is_worker) retire();
  if (has_dialer) dismiss_dialer();
  for (double end = monotonic_seconds() + DRAIN_SECONDS; exchanges > 0 && monotonic_seconds() < end;) usleep(1000);
  return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

/*
 * The bridge must survive SIGTERM, which the server also receives, so that the bridge exits last. SIG_IGN is not used,
 * because the server would inherit it.
 */
static void survive(int number) {
  if (number == SIGTERM) is_terminated = true;
}

int main(int count, char **words) {
  errno = EINVAL;
  if (count < 11) die("read its arguments");
  open_channel(words[1], words[2]);
  is_resident = words[2][0] != '/';
  max_value_bytes = strtoul(words[3], NULL, 10);
  char port[8];
  snprintf(port, sizeof port, "%d", choose_port(strcmp(words[4], "shared") == 0, atoi(words[5]), atoi(words[6])));
  /* The launcher starts the supervisor of private ports just before the bridge. */
  if (strcmp(words[4], "supervised") == 0) list_network_of(getpid() - 1);
  setenv("PORT", port, true);
  grace_seconds = atoi(words[7]) / 1000.0;
  event_path = words[8];
  health_path = words[9][0] == '/' ? words[9] : NULL;
  is_worker = strcmp(words[9], "worker") == 0;
  has_dialer = is_resident && !is_worker && fcntl(DIALER_FD, F_SETFD, FD_CLOEXEC) == 0;
  signal(SIGPIPE, survive);
  signal(SIGTERM, survive);
  is_fetch = getenv("FSCHED_FETCH") != NULL;
  sem_init(&busy_signals, 0, 0);
  if (is_fetch) signal(WORK_SIGNAL, note_busy);
  // Adopt orphaned processes, because the check of the port's owner accepts only descendants of the bridge.
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  int error = posix_spawnp(&child, words[10], NULL, NULL, words + 10, environ);
  if (error != 0) {
    char message[512];
    snprintf(message, sizeof message, "%.256s cannot be executed (%s); check its path and architecture", words[10],
             strerror(error));
    fail_to_start("Runtime.InvalidEntrypoint", message);
  }
  if (is_worker) announce();
  start_thread(is_worker ? await_stop : serve, NULL);
  for (int status;;) {
    pid_t ended = wait(&status);
    if (ended < 0 && errno != EINTR) die("wait for the server");
    if (ended == child) _exit(conclude(status));
  }
}
