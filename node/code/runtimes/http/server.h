/*
 * The bridge between a web server and the node. The bridge starts the server and posts the event of each call frame
 * (../protocol.ts) to it. HTTP requests bypass it: it only tells the launcher's dialer where the server listens. The
 * bridge runs as the function's user, so the node does not trust it.
 */
#include "../provided/bridge.h"

#include "../../../worker/launcher/dialer.h"

/* main.c */
double monotonic_seconds(void);
/* Adjusts the count of requests in progress. Their responses are still delivered when the server exits. */
void count_exchange(int change);
/* Adjusts the count of requests that the server has taken. Call it before the node can see the response. */
void count_request(int change);
bool has_taken_request(void);
bool has_server_exited(void);
/* Whether the server's process has begun to exit, and has not yet been reaped. */
bool is_server_exiting(void);
/* Tells the node to send no more calls. If another thread is already doing so, this waits for it. */
void retire(void);
_Noreturn void fail_to_start(const char *type, const char *message);
/* Ends the server and then the bridge. */
void stop_server(bool has_failed);

/* port.c. `declared` is the function's own port and `assigned` the node's choice, or 0. Returns the value for PORT. */
int choose_port(bool is_shared, int declared, int assigned);
/* Returns when the server accepts connections. */
void await_server(void);
/* Returns a socket to the server, or -1 if the server no longer listens. */
int connect_to_server(void);
struct listener;
/* Finds the server's listening socket, or returns false. While it listens, no other user can bind its address. */
bool locate(struct listener *found);
bool is_port_private(void);
bool is_listening(void);

/* unread.c. Whether a server that has closed the connection in order did so before the last `sent` bytes arrived. */
bool was_closed_before(int fd, size_t sent);
/* Call this before a request is sent. The count may be a few seconds old, and is -1 if it is unknown. */
long count_aborts(void);
/* Whether a connection was reset because its port closed before the server had accepted it. */
bool was_never_accepted(long aborts_before);

/* health.c. `watch_health` is a thread that retires the instance once it keeps failing. */
void await_health(const char *path);
void *watch_health(void *path);

/* worker.c. It may not return. */
void stop_worker(void);

/* listeners.c */
struct listener {
  int port;
  bool is_ipv6, is_loopback, is_wildcard;
  unsigned long inode;
  /* The number of connections that wait to be accepted. */
  unsigned backlog;
};
/* Selects the network namespace of another process for `each_listener`. */
void list_network_of(pid_t process);
FILE *open_network_file(const char *name);
/* Calls `visit` for each listening TCP socket of the network namespace. */
void each_listener(void (*visit)(const struct listener *, void *), void *context);

/* connections.c. `take_connection` returns NULL if the server no longer listens. */
FILE *take_connection(void);
void return_connection(FILE *stream);
/* Closes idle connections, because a single-threaded server serves no other client while a connection is open. */
void *sweep_connections(void *unused);

/* events.c */
void serve_events(const char *path);

/* answers.c. The dialer counts as an exchange until it ends, which it does once dismissed and without connections. */
void serve_dialer(void);
void dismiss_dialer(void);
