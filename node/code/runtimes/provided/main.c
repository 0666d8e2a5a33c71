/*
 * Serves the Runtime API's routes, with one thread per connection.
 * Usage: lambda-bridge CALLS RESPONSES MAX_VALUE_BYTES private|shared BOOTSTRAP
 */
#include "bridge.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <stdint.h>
#include <sys/socket.h>

#define API "/2018-06-01/runtime/"
#define BYTES_TYPE "application/octet-stream"
#define PRELUDE_TYPE "application/vnd.awslambda.http-integration-response"
#define BROKEN_RESPONSE "the function failed while writing its response"

static bool is_network_shared;
static int listener;
static struct sockaddr_in address = {.sin_family = AF_INET};

static void acknowledge(FILE *out) {
  char body[] = "{\"status\":\"OK\"}";
  respond(out, "202 Accepted", "", (struct text){body, sizeof body - 1});
}

static void refuse(FILE *out, const char *status, const char *type, const char *message) {
  char body[512];
  int length = snprintf(body, sizeof body, "{\"errorType\":\"%s\",\"errorMessage\":\"%s\"}", type, message);
  respond(out, status, "", (struct text){body, length});
}

static void get_next(FILE *out) {
  struct call call;
  if (!take_call(fileno(out), &call)) return;
  char headers[4096], epoch[9], root[25], parent[17];
  unsigned flags;
  int length = snprintf(headers, sizeof headers,
                        "Lambda-Runtime-Aws-Request-Id: %s\r\nLambda-Runtime-Deadline-Ms: %s\r\n"
                        "Lambda-Runtime-Invoked-Function-Arn: %.1024s%s%s\r\n",
                        call.id, call.deadline, getenv("FSCHED_FUNCTION_ARN") ?: "", *call.qualifier ? ":" : "",
                        call.qualifier);
  if (*call.caller)
    length += snprintf(headers + length, sizeof headers - length,
                       "Lambda-Runtime-Client-Context: {\"client\":{},\"custom\":{\"caller\":\"%s\"},\"env\":{}}\r\n", call.caller);
  if (sscanf(call.traceparent, "%*2s-%8s%24s-%16s-%2x", epoch, root, parent, &flags) == 4)
    snprintf(headers + length, sizeof headers - length, "Lambda-Runtime-Trace-Id: Root=1-%s-%s;Parent=%s;Sampled=%u\r\n",
             epoch, root, parent, flags & 1);
  respond(out, "200 OK", headers, call.event);
  free(call.event.bytes);
}

static void post_result(FILE *out, const struct message *request, const char *id, bool is_error) {
  char limit[128];
  snprintf(limit, sizeof limit, "the response is larger than the limit of %zu bytes; return less data", max_value_bytes);
  struct text body;
  if (request->is_too_large) body = encode_error("Function.ResponseSizeTooLarge", limit);
  else if (request->has_failed) body = encode_error(request->error_type, BROKEN_RESPONSE);
  else body = is_error ? encode_error(request->error_type, request->body.bytes) : encode_value(request->body);
  if (!finish_call(id, is_error || request->is_too_large || request->has_failed, body))
    refuse(out, "400 Bad Request", "InvalidRequestID", "no call with this request id is in progress");
  else if (request->is_too_large) refuse(out, "413 Content Too Large", "RequestEntityTooLarge", limit);
  else acknowledge(out);
}

static bool parse_response_path(const struct message *request, char id[256]) {
  char action[16] = "";
  sscanf(request->path, API "invocation/%255[^/]/%15s", id, action);
  return strcmp(request->method, "POST") == 0 && strcmp(action, "response") == 0;
}

/*
 * Forwards a piece of a streamed response. The `head` frame is delayed until the first bytes arrive, so that a
 * function that fails earlier can still get an error status.
 */
static bool pass_piece(struct message *request, struct text piece) {
  char id[256] = "", *type = *request->content_type ? request->content_type : strcpy(request->content_type, BYTES_TYPE);
  parse_response_path(request, id);
  if (!request->has_begun && !send_in_stream(id, "head", (struct text){type, strlen(type)})) return false;
  request->has_begun = true;
  return piece.length == 0 || send_in_stream(id, "data", piece);
}

/*
 * Decides whether to stream a response. Go's runtime client sends no response mode, so the content type decides for
 * that client.
 */
static void choose_mode(struct message *request) {
  char id[256] = "";
  bool is_stream = request->asks_to_stream || strcmp(request->content_type, PRELUDE_TYPE) == 0;
  if (is_stream && parse_response_path(request, id) && claim_stream(id)) request->on_data = pass_piece;
}

static void end_stream(FILE *out, struct message *request, bool is_whole) {
  char id[256] = "";
  parse_response_path(request, id);
  struct text nothing = {0};
  bool has_ended = is_whole && !request->has_failed && pass_piece(request, nothing) && send_in_stream(id, "end", nothing);
  finish_call(id, !has_ended, has_ended ? encode_value(nothing) : encode_error(request->error_type, BROKEN_RESPONSE));
  if (is_whole) acknowledge(out);
}

static void route(FILE *out, const struct message *request) {
  char id[256] = "", action[16] = "";
  sscanf(request->path, API "invocation/%255[^/]/%15s", id, action);
  bool is_post = strcmp(request->method, "POST") == 0, is_error = strcmp(action, "error") == 0;
  if (strcmp(request->method, "GET") == 0 && strcmp(request->path, API "invocation/next") == 0) get_next(out);
  else if (is_post && (is_error || strcmp(action, "response") == 0)) post_result(out, request, id, is_error);
  else if (!is_post || strcmp(request->path, API "init/error") != 0)
    refuse(out, "404 Not Found", "UnknownOperation", "fsched serves only the Runtime API, version 2018-06-01");
  else if (fail_initialization(encode_error(request->error_type, request->body.bytes))) acknowledge(out);
  else refuse(out, "403 Forbidden", "InvalidStateTransition", "initialization has already ended");
}

static void *serve(void *argument) {
  int client = (intptr_t)argument;
  setsockopt(client, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
  FILE *in = fdopen(client, "r"), *out = fdopen(fcntl(client, F_DUPFD_CLOEXEC, 3), "w");
  if (in == NULL || out == NULL) die("open a connection");
  for (bool is_open = true; is_open;) {
    struct message request = {.error_type = "Runtime.Unknown"};
    is_open = read_request(in, out, &request, choose_mode);
    if (request.on_data != NULL) end_stream(out, &request, is_open);
    else if (is_open) route(out, &request);
    free(request.body.bytes);
    is_open &= !request.wants_close;
  }
  fclose(out);
  fclose(in);
  return NULL;
}

static void *accept_clients(void *unused) {
  for (;;) {
    struct sockaddr_in peer;
    int client = accept4(listener, (struct sockaddr *)&peer, &(socklen_t){sizeof peer}, SOCK_CLOEXEC);
    if (client < 0 && errno != EINTR && errno != ECONNABORTED) die("accept a connection");
    if (client < 0) continue;
    if (is_network_shared && !is_descendant_socket(&peer, &address)) close(client);
    else start_thread(serve, (void *)(intptr_t)client);
  }
  return unused;
}

int main(int count, char **words) {
  errno = EINVAL;
  if (count < 6) die("read its arguments");
  max_value_bytes = strtoul(words[3], NULL, 10);
  is_network_shared = strcmp(words[4], "private") != 0;
  open_channel(words[1], words[2]);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (listener < 0 || bind(listener, (struct sockaddr *)&address, sizeof address) != 0 ||
      listen(listener, SOMAXCONN) != 0 ||
      getsockname(listener, (struct sockaddr *)&address, &(socklen_t){sizeof address}) != 0)
    die("listen on loopback");
  char endpoint[32];
  snprintf(endpoint, sizeof endpoint, "127.0.0.1:%d", ntohs(address.sin_port));
  setenv("AWS_LAMBDA_RUNTIME_API", endpoint, true);
  const char *concurrency = getenv("FSCHED_CONCURRENCY") ?: "1";
  if (atoi(concurrency) > 1) setenv("AWS_LAMBDA_MAX_CONCURRENCY", concurrency, false);
  start_thread(accept_clients, NULL);
  supervise(words + 5);
}
