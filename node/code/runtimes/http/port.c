/*
 * Finds and connects to the server's port. If the port is private, only the server can be listening. Otherwise
 * any process could have taken the port, so the bridge connects only while one of its descendants holds
 * the listening socket.
 */
#include "server.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stddef.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/un.h>

#define PRIVATE_PORT 8080
/* This range is below the ephemeral ports, so an outgoing connection cannot take the port before the server binds. */
#define FIRST_SHARED_PORT 20000
#define SHARED_PORTS 10000
#define CHECK_SECONDS 1
#define MAX_OTHER_PORT_CHECKS 10
/*
 * The server counts as ready once this many probe connections have been reset. A running server may reset every
 * connection that carries no request, whereas a closing listener causes only one reset.
 */
#define MAX_RESETS 3
#define ACCEPT_POLL_MS 10

static bool is_network_shared;
static int given_port, declared_port;

/* The lock guards `server` and `server_link`. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct listener server;
static char server_link[LINK_BYTES];

/*
 * Reserves a port among the bridges by binding an abstract socket name. Binding the port itself would make the
 * server's own bind fail.
 */
static bool reserve(int port) {
  struct sockaddr_un name = {.sun_family = AF_UNIX};
  int length = snprintf(name.sun_path + 1, sizeof name.sun_path - 1, "fsched-port-%d", port);
  struct sockaddr_in any = {.sin_family = AF_INET, .sin_port = htons(port)};
  int claim = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0), trial = socket(AF_INET, SOCK_STREAM, 0);
  bool is_free = bind(claim, (struct sockaddr *)&name, offsetof(struct sockaddr_un, sun_path) + 1 + length) == 0 &&
                 bind(trial, (struct sockaddr *)&any, sizeof any) == 0;
  close(trial);
  if (!is_free) close(claim);
  return is_free;
}

int choose_port(bool is_shared, int declared, int assigned) {
  is_network_shared = is_shared;
  declared_port = declared;
  if (!is_shared) return server.port = given_port = assigned ?: declared ?: PRIVATE_PORT;
  unsigned start;
  if (getrandom(&start, sizeof start, 0) < 0) die("choose a port");
  for (unsigned step = 0; step < SHARED_PORTS; step++)
    if (reserve(given_port = FIRST_SHARED_PORT + (start + step) % SHARED_PORTS)) return given_port;
  die("find a free port");
}

struct search {
  int port;
  bool is_contested;
  struct listener found;
  char link[LINK_BYTES];
};

static void consider(const struct listener *each, void *context) {
  struct search *search = context;
  char link[LINK_BYTES];
  if (each->port != search->port || !(each->is_loopback || each->is_wildcard)) return;
  if (!find_socket(each->inode, link)) search->is_contested = true;
  else if (search->found.port == 0) {
    search->found = *each;
    strcpy(search->link, link);
  }
}

static bool find_server(int port) {
  struct search search = {.port = port};
  each_listener(consider, &search);
  if (search.found.port == 0 || search.is_contested) return false;
  server = search.found;
  strcpy(server_link, search.link);
  return true;
}

bool locate(struct listener *found) {
  pthread_mutex_lock(&lock);
  bool is_own = !is_network_shared || is_socket_at(server_link, server.inode) || find_server(given_port) ||
                (declared_port != 0 && find_server(declared_port));
  *found = server;
  pthread_mutex_unlock(&lock);
  return is_own;
}

bool is_port_private(void) { return !is_network_shared; }

int connect_to_server(void) {
  struct listener target, after;
  if (!locate(&target)) return -1;
  int fd = dial_loopback(target.port, target.is_ipv6, target.is_wildcard, 0);
  // Check the listener again, because another process could have taken the port between the first check and the
  // connection.
  if (fd < 0 || (locate(&after) && after.inode == target.inode)) return fd;
  close(fd);
  return -1;
}

struct others {
  int port;
  bool are_several;
};

static void note_other_port(const struct listener *each, void *context) {
  struct others *others = context;
  char link[LINK_BYTES];
  if (each->port == given_port || each->port == declared_port || !find_socket(each->inode, link)) return;
  others->are_several |= others->port != 0 && others->port != each->port;
  others->port = each->port;
}

/*
 * Warns if the server listens on a port other than $PORT, and eventually fails the start-up. A function that declares
 * its port never fails here, because its server may open a metrics port long before the main port.
 */
static void check_other_ports(void) {
  static int checks;
  static struct others others;
  struct others now = {0}, before = others;
  each_listener(note_other_port, &now);
  if (now.port == 0) return;
  others = (struct others){now.port, now.are_several || before.are_several || (before.port != 0 && before.port != now.port)};
  char message[160];
  snprintf(message, sizeof message, "the server listens on %s %d, but $PORT is %d; use $PORT, or deploy with --port %d",
           others.are_several ? "several ports, such as" : "port", others.port, given_port, others.port);
  if (++checks == 1 || others.are_several != before.are_several) dprintf(STDERR_FILENO, "fsched: %s\n", message);
  if (checks == MAX_OTHER_PORT_CHECKS && declared_port == 0) fail_to_start("Server.WrongPort", message);
}

static void add_backlog(const struct listener *each, void *sum) {
  if (each->port == server.port) *(int *)sum = (*(int *)sum < 0 ? 0 : *(int *)sum) + (int)each->backlog;
}

bool is_listening(void) {
  int backlog = -1;
  each_listener(add_backlog, &backlog);
  return backlog >= 0;
}

/* Waits until the server has closed the connection, or has accepted it and keeps it open. Returns false on a reset. */
static bool await_accept(int fd) {
  shutdown(fd, SHUT_WR);
  for (int backlog; poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, ACCEPT_POLL_MS) <= 0;) {
    backlog = -1;
    each_listener(add_backlog, &backlog);
    if (backlog == 0) return true;
  }
  char byte;
  return read(fd, &byte, 1) >= 0;
}

/*
 * Waits until the server accepts connections. A listening socket proves little, because gunicorn opens its socket
 * before it imports the application. The probe is therefore a connection without a request. Only a running server
 * accepts such a connection, and the application never sees it.
 */
void await_server(void) {
  double start = monotonic_seconds(), check_at = start + CHECK_SECONDS;
  for (int resets = 0;;) {
    int fd = connect_to_server();
    if (fd < 0 && !is_network_shared) server.is_ipv6 = (fd = dial_loopback(given_port, true, false, 0)) >= 0;
    if (fd >= 0) {
      bool is_served = await_accept(fd) || ++resets == MAX_RESETS;
      close(fd);
      if (is_served) break;
    }
    double now = monotonic_seconds(), delay = (now - start) / 50;
    if (now >= check_at) {
      check_other_ports();
      check_at = now + CHECK_SECONDS;
    }
    usleep(1e6 * (delay < 0.001 ? 0.001 : delay > 0.05 ? 0.05 : delay));
  }
  if (is_network_shared && server.is_wildcard)
    dprintf(STDERR_FILENO,
            "fsched: the server listens on all addresses of the node, so port %d is open without a token; "
            "make it listen on 127.0.0.1\n",
            server.port);
}
