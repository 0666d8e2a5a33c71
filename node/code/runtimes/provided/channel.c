/* Code shared with the web server bridge (../http/): the channel to the node, threads and fatal errors. */
#include "bridge.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>

#define STACK_BYTES (256 * 1024)
#define QUALIFIER_KEY "\"FSCHED_QUALIFIER\":\""
#define CALLER_KEY "\"FSCHED_CALLER\":\""

size_t max_value_bytes;
static FILE *calls, *frames;

void die(const char *action) {
  dprintf(STDERR_FILENO, "fsched: the bridge to the function cannot %s: %s\n", action, strerror(errno));
  _exit(125);
}

void start_thread(void *(*run)(void *), void *argument) {
  pthread_t thread;
  pthread_attr_t attributes;
  pthread_attr_init(&attributes);
  pthread_attr_setstacksize(&attributes, STACK_BYTES);
  pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
  if ((errno = pthread_create(&thread, &attributes, run, argument)) != 0) die("start a thread");
  pthread_attr_destroy(&attributes);
}

void send_frame(const char *id, const char *kind, struct text body) {
  flockfile(frames);
  fprintf(frames, "%s %s %zu\n", id, kind, body.length);
  if (body.length > 0) fwrite(body.bytes, 1, body.length, frames);
  if (fflush(frames) != 0) die("send a response");
  funlockfile(frames);
}

void open_channel(const char *input, const char *output) {
  calls = fdopen(atoi(input) ?: dup(STDIN_FILENO), "r");
  frames = output[0] == '/' ? fopen(output, "a") : fdopen(atoi(output), "w");
  if (calls == NULL || frames == NULL || freopen("/dev/null", "r", stdin) == NULL) die("open its channel");
  fcntl(fileno(calls), F_SETFD, FD_CLOEXEC);
  fcntl(fileno(frames), F_SETFD, FD_CLOEXEC);
}

struct call *read_call(void) {
  static char *line;
  static size_t capacity;
  if (getline(&line, &capacity, calls) < 0) return NULL;
  struct call *call = calloc(1, sizeof *call);
  if (call == NULL ||
      sscanf(line, "%255s %31s %127s %zu", call->id, call->deadline, call->traceparent, &call->event.length) != 4 ||
      (call->event.bytes = calloc(1, call->event.length + 1)) == NULL ||
      fread(call->event.bytes, 1, call->event.length, calls) != call->event.length)
    die("read a call");
  call->may_stream = strstr(line, "\"FSCHED_STREAM\":") != NULL;
  // The key cannot match inside a JSON string, where its quotation marks would be escaped.
  const char *qualifier = strstr(line, QUALIFIER_KEY);
  if (qualifier != NULL) sscanf(qualifier, QUALIFIER_KEY "%128[^\"]", call->qualifier);
  const char *caller = strstr(line, CALLER_KEY);
  if (caller != NULL) sscanf(caller, CALLER_KEY "%1000[^\"]", call->caller);
  return call;
}
