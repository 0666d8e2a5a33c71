/*
 * Posts the event of each call to the server, and turns the response into a frame. Each call in progress has a thread.
 */
#include "server.h"

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/uio.h>

/*
 * How long to wait for the server to exit after it breaks a connection. The node then reports the exit, which is
 * more informative than the broken connection.
 */
#define EXIT_SECONDS 0.1
/* The wait for a server that has begun to exit. On a busy node, the kernel may take long to finish that. */
#define SLOW_EXIT_SECONDS 5
#define MAX_RESENDS 2
/* These three limits must match those in ../python/fsched_profile.py. */
#define MIN_PROFILED_CALLS 2
#define MAX_PROFILED_CALLS 8
#define REPEAT_SECONDS 0.1

struct result {
  bool has_failed;
  /* Whether the server has not seen the call, so that another instance can take it. */
  bool is_declined;
  /* If `body.bytes` is NULL, the server has exited and no frame is sent. */
  struct text body;
};

static const char *event_path;
static pthread_mutex_t reading = PTHREAD_MUTEX_INITIALIZER;
static atomic_int free_threads, calls_in_progress;
static atomic_bool last_call_failed;

static struct result failure(const char *type, const char *message) {
  return (struct result){.has_failed = true, .body = encode_error(type, message)};
}

static struct result broken(const char *message) {
  for (double end = monotonic_seconds() + EXIT_SECONDS; !has_server_exited() && monotonic_seconds() < end;) usleep(1000);
  for (double end = monotonic_seconds() + SLOW_EXIT_SECONDS; is_server_exiting() && monotonic_seconds() < end;) usleep(1000);
  return has_server_exited() ? (struct result){.has_failed = true} : failure("Server.ConnectionError", message);
}

/* Validates UTF-8 (RFC 3629, section 4). The zero byte after the text stops the scan of a truncated sequence. */
static bool is_utf8(struct text text) {
  for (const unsigned char *at = (void *)text.bytes, *end = at + text.length; at < end;) {
    unsigned char first = *at++;
    if (first < 0x80) continue;
    if (first < 0xC2 || first > 0xF4 || *at < (first == 0xE0 ? 0xA0 : first == 0xF0 ? 0x90 : 0x80) ||
        *at > (first == 0xED ? 0x9F : first == 0xF4 ? 0x8F : 0xBF))
      return false;
    for (int rest = first < 0xE0 ? 1 : first < 0xF0 ? 2 : 3; rest > 0; rest--)
      if ((*at++ & 0xC0) != 0x80) return false;
  }
  return true;
}

static struct result interpret(const struct message *response) {
  char type[32], message[4096];
  if (response->is_too_large) {
    snprintf(message, sizeof message, "the response is larger than the limit of %zu bytes; request it at the function's URL",
             max_value_bytes);
    return failure("Function.ResponseSizeTooLarge", message);
  }
  if (response->status < 300)
    return is_utf8(response->body)
               ? (struct result){.body = encode_value(response->body)}
               : failure("Server.BinaryResponse", "the response is not UTF-8 text; request it at the function's URL");
  bool is_unrouted = response->status == 404 || response->status == 405;
  snprintf(type, sizeof type, "Server.Status%d", response->status);
  snprintf(message, sizeof message, "the server answered POST %s with status %d%s%s%.2048s", event_path, response->status,
           is_unrouted ? " (--event-path selects another path)" : "", response->body.length > 0 ? ": " : "",
           response->body.bytes);
  return failure(type, message);
}

/*
 * Posts the call's event, and returns the number of bytes sent, or -1 after a reset. Either way the server may have
 * responded before it read the event.
 */
static ssize_t send_request(int fd, const struct call *call) {
  char head[4096];
  bool is_traced = strcmp(call->traceparent, "-") != 0;
  int length = snprintf(head, sizeof head,
                        "POST %.1024s HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: %zu\r\n"
                        "X-Request-Id: %s\r\nX-Fsched-Deadline-Ms: %s\r\n%s%s%s%s%s%s\r\n",
                        event_path, call->event.length, call->id, call->deadline, is_traced ? "traceparent: " : "",
                        is_traced ? call->traceparent : "", is_traced ? "\r\n" : "",
                        *call->caller ? "X-Fsched-Caller: " : "", call->caller, *call->caller ? "\r\n" : "");
  struct iovec parts[] = {{head, length}, {call->event.bytes, call->event.length}};
  // Write in a loop, because freezing the process can interrupt a write part-way.
  ssize_t sent = 0;
  while (parts[0].iov_len + parts[1].iov_len > 0 && (sent = writev(fd, parts, 2)) > 0)
    for (struct iovec *part = parts; sent > 0; part++) {
      size_t taken = (size_t)sent < part->iov_len ? (size_t)sent : part->iov_len;
      *part = (struct iovec){(char *)part->iov_base + taken, part->iov_len - taken};
      sent -= taken;
    }
  return sent < 0 && errno == ECONNRESET ? -1 : (ssize_t)(length + call->event.length - parts[0].iov_len - parts[1].iov_len);
}

static struct result post(const struct call *call, bool may_decline, int resends) {
  FILE *connection = take_connection();
  if (connection == NULL) {
    retire();
    // A server that never takes a request fails its first call. Otherwise it would be started again and again.
    if (may_decline && has_taken_request()) return (struct result){.is_declined = true};
    return broken("the server no longer listens on its port; see its logs");
  }
  count_request(1);
  long aborts = count_aborts();
  ssize_t sent = send_request(fileno(connection), call);
  struct message response = {0};
  bool is_complete = read_response(connection, &response);
  bool is_unread = !is_complete && response.status == 0 && sent >= 0 &&
                   (ferror(connection) ? errno == ECONNRESET && was_never_accepted(aborts)
                                       : feof(connection) && was_closed_before(fileno(connection), sent));
  if (is_complete && !response.wants_close) return_connection(connection);
  else fclose(connection);
  if (is_unread) count_request(-1);
  if (is_unread && resends < MAX_RESENDS) {
    free(response.body.bytes);
    return post(call, may_decline, resends + 1);
  }
  struct result result =
      is_complete ? interpret(&response)
                  : broken("the server closed the connection without a complete HTTP/1.1 response; see its logs");
  free(response.body.bytes);
  return result;
}

/* Repeats a benchmark's call so that a warm call is measured (node/worker/profilers/warm-calls.ts). */
static struct result profile(const struct call *call, const char *path) {
  FILE *durations = fopen(path, "we");
  if (durations == NULL) die("record the calls of a benchmark");
  struct result last = {0};
  double total = 0;
  for (int count = 0; count < (total < REPEAT_SECONDS ? MAX_PROFILED_CALLS : MIN_PROFILED_CALLS); count++) {
    double start = monotonic_seconds();
    struct result next = post(call, false, 0);
    double seconds = monotonic_seconds() - start;
    if (count == 0 || !next.has_failed) last = next;
    if (next.has_failed) break;
    total += seconds;
    fprintf(durations, "%s%.9f", count > 0 ? " " : "", seconds);
  }
  fclose(durations);
  return last;
}

/* The thread that reads a call also serves it, which saves a context switch. Another thread reads the next call. */
static void *serve_calls(void *unused) {
  const char *profile_path = getenv("FSCHED_PROFILE_FILE");
  for (;;) {
    pthread_mutex_lock(&reading);
    struct call *call = read_call();
    if (call == NULL) break;
    calls_in_progress++;
    count_exchange(1);
    if (--free_threads == 0) {
      free_threads++;
      start_thread(serve_calls, NULL);
    }
    pthread_mutex_unlock(&reading);
    struct result result = profile_path ? profile(call, profile_path) : post(call, true, 0);
    free_threads++;
    if (result.is_declined) send_frame(call->id, "retire", (struct text){0});
    if (result.body.bytes != NULL) send_frame(call->id, result.has_failed ? "exception" : "value", result.body);
    last_call_failed = result.has_failed;
    calls_in_progress--;
    count_exchange(-1);
    free(result.body.bytes);
    free(call->event.bytes);
    free(call);
  }
  while (calls_in_progress > 0) usleep(1000);
  if (!has_server_exited()) stop_server(last_call_failed);
  return unused;
}

void serve_events(const char *path) {
  event_path = path;
  free_threads = 1;
  start_thread(sweep_connections, NULL);
  serve_calls(NULL);
}
