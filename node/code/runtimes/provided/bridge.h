/*
 * The bridge between a Lambda `bootstrap` and the node. It serves the Runtime API on loopback and speaks the frame
 * protocol of ../protocol.ts. It runs inside the sandbox as the function's user, so the node does not trust it.
 * https://docs.aws.amazon.com/lambda/latest/dg/runtimes-api.html
 */
#define _GNU_SOURCE
#include <netinet/in.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* `bytes` is followed by a zero byte. */
struct text {
  char *bytes;
  size_t length;
};

struct call {
  char id[256], deadline[32], traceparent[128], qualifier[129], caller[1001];
  struct text event;
  /*
   * `may_stream` is true if the caller accepts a streamed response. The next two fields are the state of that stream.
   */
  bool may_stream, is_cancelled;
  size_t unacknowledged;
  struct call *next;
};

/* A request, or a response with its status. */
struct message {
  int status;
  char method[8], path[512], error_type[256];
  struct text body;
  bool is_too_large, wants_close;
  /* Whether the response broke off with an error trailer. */
  bool has_failed;
  char content_type[256];
  bool asks_to_stream, has_begun;
  /* If set, this callback receives the body piece by piece. It returns false to stop the reading. */
  bool (*on_data)(struct message *message, struct text piece);
};

/* The flow-control limits. They must match protocols/stream/flow.ts. */
#define WINDOW_BYTES (256 * 1024)
#define MAX_CHUNK_BYTES (64 * 1024)
#define CHUNK_OVERHEAD_BYTES 256

/* channel.c */
extern size_t max_value_bytes;
_Noreturn void die(const char *action);
void start_thread(void *(*run)(void *), void *argument);
void open_channel(const char *input, const char *output);
/* Returns the next call, or NULL at the end of input. Only one thread at a time may read. */
struct call *read_call(void);
void send_frame(const char *id, const char *kind, struct text body);

/* calls.c */
_Noreturn void supervise(char **bootstrap);
/* Waits for the next call. Returns false if the client disconnected meanwhile. The caller frees the event. */
bool take_call(int client, struct call *taken);
/*
 * `finish_call` and `fail_initialization` free `body`. `finish_call` returns false if no call with this id is in
 * progress. `fail_initialization` returns false if initialization has finished.
 */
bool finish_call(const char *id, bool has_failed, struct text body);
/* Returns true if the call is in progress and its caller accepts a stream. Only the first claim of a call succeeds. */
bool claim_stream(const char *id);
/*
 * Sends `head`, `data` or `end` as soon as the flow-control window allows. Returns false if the call has finished or
 * its client has disconnected.
 */
bool send_in_stream(const char *id, const char *kind, struct text body);
bool fail_initialization(struct text body);

/* http.c */
bool read_request(FILE *in, FILE *out, struct message *request, void (*on_head)(struct message *request));
bool read_response(FILE *in, struct message *response);
void respond(FILE *out, const char *status, const char *headers, struct text body);

/* json.c. These functions return newly allocated text. */
struct text encode_value(struct text response);
struct text encode_error(const char *type, const char *document);

/* json-syntax.c. `is_json` does not check the encoding. */
bool is_json(struct text text);

/* peer.c. The fields are from proc_pid_stat(5), and 0 if the process does not exist. */
struct status {
  pid_t parent;
  unsigned flags;
};
struct status read_status(pid_t pid);

/*
 * `find_socket` returns whether a descendant of the bridge has the socket open. If so, it sets `link` to the path of
 * that file descriptor in /proc.
 */
#define LINK_BYTES 320
bool find_socket(unsigned long inode, char link[LINK_BYTES]);
bool is_socket_at(const char *link, unsigned long inode);
bool is_descendant_socket(const struct sockaddr_in *client, const struct sockaddr_in *server);
