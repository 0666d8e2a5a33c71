/* What the two parts of the port supervisor share: private-ports.c and confinement.c. */
#ifndef FSCHED_SUPERVISOR_H
#define FSCHED_SUPERVISOR_H
#include "launcher.h"

#include <linux/seccomp.h>
#include <sys/socket.h>

extern int notifications;
/* The ports that the program serves or has bound. */
extern char is_private[65536];

/* A socket of the calling program. */
struct target {
  const struct seccomp_notif *call;
  /* A pidfd of the caller. */
  int process;
  /* The supervisor's descriptor for the socket. */
  int fd;
};

/* private-ports.c */
int option_of(int fd, int name);
int is_in_private_network(int fd);
/* Reads the number after `field` in a file of /proc, or returns -1. */
long read_field(const char *path, const char *field, int base);
/* Copies the socket that is the call's first argument. Returns 0 or an error number. `close_target` must follow. */
int open_target(const struct seccomp_notif *call, struct target *target);
void close_target(const struct target *target);
/* Replaces the program's TCP socket, and `target->fd`, with a private one. Returns 0 or an error number. */
int replace_socket(struct target *target);

/* confinement.c */
extern const struct sock_fprog CONFINING_FILTER;
/* Executes any call but connect in place of the program, and responds to it. */
void execute_confined(const struct seccomp_notif *call);

#endif
