/*
 * The calls in progress and the bootstrap process. A runtime may exit after it reports an error, as Go's does after a
 * panic. The node may have sent the next call by then, so the bridge starts the bootstrap again for that call.
 */
#include "bridge.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <spawn.h>
#include <sys/prctl.h>
#include <sys/wait.h>

#define SHUTDOWN_SECONDS 2

static char **program;
static volatile sig_atomic_t is_terminated;

/* The lock guards everything below. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t changed = PTHREAD_COND_INITIALIZER;
static struct call *pending, *running;
static volatile enum { ABSENT, STARTING, READY, SERVED, STOPPING } state;
static bool has_sent_ready, last_call_failed;
static pid_t child;

static void wait_for_change(void) { pthread_cond_wait(&changed, &lock); }

static void unlock(void) {
  pthread_cond_broadcast(&changed);
  pthread_mutex_unlock(&lock);
}

static void report_initialization(struct text error) {
  state = STOPPING;
  last_call_failed = true;
  if (!has_sent_ready) return send_frame("-", "exception", error);
  // `ready` was already sent, so the bootstrap was restarted for a pending call. That call gets the error.
  send_frame("-", "retire", (struct text){0});
  send_frame(pending->id, "exception", error);
  struct call *failed = pending;
  pending = failed->next;
  free(failed->event.bytes);
  free(failed);
}

static void start_bootstrap(void) {
  state = STARTING;
  int error = posix_spawn(&child, program[0], NULL, NULL, program, environ);
  if (error == 0) return;
  char message[512];
  snprintf(message, sizeof message,
           "bootstrap cannot be executed (%s); build it for this node's architecture, or check its #! line", strerror(error));
  report_initialization(encode_error("Runtime.InvalidEntrypoint", message));
  _exit(1);
}

bool fail_initialization(struct text body) {
  pthread_mutex_lock(&lock);
  bool is_starting = state == STARTING;
  if (is_starting) report_initialization(body);
  unlock();
  free(body.bytes);
  return is_starting;
}

bool take_call(int client, struct call *taken) {
  pthread_mutex_lock(&lock);
  if (state == STARTING) {
    state = READY;
    if (!has_sent_ready) send_frame("-", "ready", (struct text){0});
    has_sent_ready = true;
  }
  while (pending == NULL || (state != READY && state != SERVED)) wait_for_change();
  bool is_connected = poll(&(struct pollfd){.fd = client, .events = POLLRDHUP}, 1, 0) <= 0;
  if (is_connected) {
    struct call *call = pending;
    *taken = *call;
    pending = call->next;
    call->next = running;
    running = call;
  }
  unlock();
  return is_connected;
}

/* Returns the list link that points to the running call `id`, or else the null link at the end of the list. */
static struct call **link_to(const char *id) {
  struct call **link = &running;
  while (*link != NULL && strcmp((*link)->id, id) != 0) link = &(*link)->next;
  return link;
}

bool claim_stream(const char *id) {
  pthread_mutex_lock(&lock);
  struct call *call = *link_to(id);
  bool may_stream = call != NULL && call->may_stream;
  if (may_stream) call->may_stream = false;
  unlock();
  return may_stream;
}

bool send_in_stream(const char *id, const char *kind, struct text body) {
  pthread_mutex_lock(&lock);
  struct call *call;
  while ((call = *link_to(id)) != NULL && !call->is_cancelled && call->unacknowledged >= WINDOW_BYTES) wait_for_change();
  bool is_open = call != NULL && !call->is_cancelled;
  if (is_open && strcmp(kind, "data") == 0) call->unacknowledged += body.length + CHUNK_OVERHEAD_BYTES;
  if (is_open) send_frame(id, kind, body);
  unlock();
  return is_open;
}

/*
 * Handles an `ack` or `cancel` frame, which looks like a call with that word in place of the deadline. Returns false
 * if the frame is a real call.
 */
static bool take_signal(struct call *frame) {
  bool is_cancel = strcmp(frame->deadline, "cancel") == 0;
  if (!is_cancel && strcmp(frame->deadline, "ack") != 0) return false;
  struct call *call = *link_to(frame->id);
  if (call != NULL) {
    call->is_cancelled |= is_cancel;
    call->unacknowledged -= strtoul(frame->traceparent, NULL, 10);
  }
  free(frame->event.bytes);
  free(frame);
  return true;
}

bool finish_call(const char *id, bool has_failed, struct text body) {
  pthread_mutex_lock(&lock);
  struct call **link = link_to(id);
  struct call *call = *link;
  bool is_known = call != NULL;
  if (is_known) {
    *link = call->next;
    state = SERVED;
    last_call_failed = has_failed;
    send_frame(id, has_failed ? "exception" : "value", body);
  }
  unlock();
  free(call);
  free(body.bytes);
  return is_known;
}

static void *read_calls(void *unused) {
  for (struct call *call; (call = read_call()) != NULL; unlock()) {
    pthread_mutex_lock(&lock);
    if (take_signal(call)) continue;
    // Queue the call and keep reading, because the bootstrap may be waiting for an `ack` or `cancel` that follows.
    struct call **last = &pending;
    while (*last != NULL) last = &(*last)->next;
    *last = call;
    if (state == ABSENT) start_bootstrap();
  }
  pthread_mutex_lock(&lock);
  // A bootstrap that failed to initialize never takes the pending call.
  while (state != STOPPING && (pending != NULL || running != NULL)) wait_for_change();
  if (state == ABSENT) _exit(last_call_failed);
  state = STOPPING;
  kill(child, SIGTERM);
  unlock();
  sleep(SHUTDOWN_SECONDS);
  _exit(last_call_failed);
  return unused;
}

/* The bootstrap gets SIGTERM too. The bridge stays alive so that the bootstrap can use its grace period. */
static void on_signal(int number) {
  if (number != SIGTERM) return;
  is_terminated = true;
  if (state == ABSENT) _exit(128 + number);
}

void supervise(char **bootstrap) {
  program = bootstrap;
  // Use a signal handler, because the bootstrap would inherit SIG_IGN.
  signal(SIGPIPE, on_signal);
  signal(SIGTERM, on_signal);
  // Adopt orphaned processes, because peer.c accepts only descendants of the bridge.
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  pthread_mutex_lock(&lock);
  start_bootstrap();
  start_thread(read_calls, NULL);
  for (;;) {
    while (state == ABSENT) wait_for_change();
    unlock();
    int status;
    pid_t ended = wait(&status);
    if (ended < 0 && errno != EINTR) die("wait for bootstrap");
    pthread_mutex_lock(&lock);
    if (ended != child) continue;
    if (state == STOPPING) _exit(last_call_failed);
    if (state != SERVED || running != NULL || is_terminated)
      _exit(WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status));
    state = ABSENT;
    if (pending != NULL) start_bootstrap();
  }
}
