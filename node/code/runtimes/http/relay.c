/*
 * Relays connections from the Unix socket to the server's port. One thread does this, with backpressure and
 * half-close.
 */
#include "server.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

/* Must match SOCKET_NAME in runtime.ts. */
#define SOCKET_NAME "server.sock"
#define BUFFER_BYTES 65536
#define MAX_EVENTS 64
#define READ_EVENTS (EPOLLIN | EPOLLRDHUP | EPOLLET)

/* One of the two sockets of a relayed connection, with the bytes that were read from it. */
struct end {
  int fd;
  bool is_caller, has_ended, is_unwritable;
  /* Whether a read may find something, and whether the peer's end of the stream has arrived. */
  bool is_readable, is_closing;
  /* Whether EPOLLOUT is requested. A Unix socket would otherwise report it each time that its peer reads. */
  bool awaits_room;
  size_t sent, filled;
  struct end *other;
  char buffer[BUFFER_BYTES];
};

static int listener, poller;

void open_relay(const char *directory) {
  struct sockaddr_un address = {.sun_family = AF_UNIX};
  // Bind through /proc/self/fd, because the directory's path may be too long for a socket address.
  int parent = open(directory, O_PATH | O_CLOEXEC);
  snprintf(address.sun_path, sizeof address.sun_path, "/proc/self/fd/%d/" SOCKET_NAME, parent);
  mode_t mask = umask(077);
  listener = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (bind(listener, (struct sockaddr *)&address, sizeof address) != 0 || listen(listener, SOMAXCONN) != 0)
    die("listen on its Unix socket");
  umask(mask);
  close(parent);
}

static void await_room(struct end *end, bool is_wanted) {
  if (end->awaits_room == is_wanted) return;
  end->awaits_room = is_wanted;
  struct epoll_event wanted = {.events = READ_EVENTS | (is_wanted ? EPOLLOUT : 0), .data.ptr = end};
  if (epoll_ctl(poller, EPOLL_CTL_MOD, end->fd, &wanted) != 0) die("relay a connection");
}

/*
 * Copies bytes until a socket would block. If the server responds and closes before it has read the whole request, the
 * rest of the request is dropped.
 */
static void pump(struct end *from) {
  struct end *to = from->other;
  while (!from->has_ended) {
    bool is_empty = from->sent == from->filled || to->is_unwritable;
    if (is_empty && !from->is_readable) break;
    ssize_t count = is_empty ? read(from->fd, from->buffer, BUFFER_BYTES)
                             : send(to->fd, from->buffer + from->sent, from->filled - from->sent, MSG_NOSIGNAL);
    bool is_blocked = count < 0 && errno == EAGAIN;
    if (is_blocked && !is_empty) return await_room(to, true);
    // A short read has emptied the socket (epoll(7)), unless the end of the stream is behind the data.
    if (is_empty) from->is_readable = !is_blocked && (count == BUFFER_BYTES || from->is_closing);
    if (is_blocked) break;
    if (count < 0 && errno == ECONNREFUSED) retire();
    if (!is_empty && count > 0 && from->is_caller) note_request();
    if (!is_empty && count < 0) to->is_unwritable = true;
    else if (!is_empty) from->sent += count;
    else if (count > 0) from->sent = 0, from->filled = count;
    else from->has_ended = true, shutdown(to->fd, SHUT_WR);
    if (to->is_unwritable && to->is_caller) return;
  }
  await_room(to, false);
}

/* Closes both sockets, and cancels their events that have been fetched but not handled. */
static void close_connection(struct end *end, struct epoll_event *pending, int count) {
  for (int at = 0; at < count; at++)
    if (pending[at].data.ptr == end || pending[at].data.ptr == end->other) pending[at].events = 0;
  close(end->fd);
  close(end->other->fd);
  free(end->other);
  free(end);
  count_exchange(-1);
}

static struct end *watch(int fd, bool is_caller) {
  struct end *end = malloc(sizeof *end);
  struct epoll_event wanted = {.events = READ_EVENTS, .data.ptr = end};
  if (end == NULL || epoll_ctl(poller, EPOLL_CTL_ADD, fd, &wanted) != 0) die("relay a connection");
  // Do not initialize the buffer: unwritten pages take no memory, which keeps a quiet connection cheap.
  end->fd = fd;
  end->is_caller = is_caller;
  end->has_ended = end->is_unwritable = end->is_readable = end->is_closing = end->awaits_room = false;
  end->sent = end->filled = 0;
  return end;
}

static void accept_connection(void) {
  int caller = accept4(listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
  // Without free descriptors, the connection waits in the backlog.
  if (caller < 0) return (void)usleep(1000);
  int server = connect_to_server(SOCK_NONBLOCK);
  if (server < 0) {
    retire();
    return (void)close(caller);
  }
  struct end *near = watch(caller, true), *far = watch(server, false);
  near->other = far;
  far->other = near;
  count_exchange(1);
}

/* Handles an event of one socket. Returns whether the connection has ended. */
static bool handle(struct end *end, uint32_t events) {
  if (events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) end->is_closing = true;
  if (events & EPOLLIN || end->is_closing) end->is_readable = true;
  pump(end);
  pump(end->other);
  struct end *caller = end->is_caller ? end : end->other;
  bool has_caller_left = caller->is_unwritable || (end == caller && (events & EPOLLHUP) && !end->other->has_ended);
  return has_caller_left || (end->has_ended && end->other->has_ended);
}

void *run_relay(void *unused) {
  poller = epoll_create1(EPOLL_CLOEXEC);
  if (epoll_ctl(poller, EPOLL_CTL_ADD, listener, &(struct epoll_event){.events = EPOLLIN}) != 0) die("relay connections");
  for (struct epoll_event events[MAX_EVENTS];;)
    for (int count = epoll_wait(poller, events, MAX_EVENTS, -1), at = 0; at < count; at++) {
      struct end *end = events[at].data.ptr;
      if (end == NULL) accept_connection();
      else if (events[at].events != 0 && handle(end, events[at].events))
        close_connection(end, events + at + 1, count - at - 1);
    }
  return unused;
}
