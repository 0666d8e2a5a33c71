/* Declarations shared by the launcher's source files. See launcher.c for an overview. */
#ifndef FSCHED_LAUNCHER_H
#define FSCHED_LAUNCHER_H
#define _GNU_SOURCE
#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <linux/filter.h>
#include <signal.h>
#include <stdint.h>
#include <sys/types.h>

/*
 * The control socket. In the launcher, the socket connects to the daemon. In init and its program, the socket connects
 * to the launcher.
 */
#define CHANNEL_FD 3
/* Makes init kill its program. This signal and the next two stay blocked until init has installed its handlers. */
#define KILL_SIGNAL SIGUSR1
/* Makes init resume a pre-started (warm) program. */
#define RESUME_SIGNAL SIGUSR2
/* Makes init send SIGTERM to its program. */
#define TERMINATE_SIGNAL SIGPWR
/* A pre-started (warm) program reads its request from this descriptor when it resumes. */
#define REQUEST_FD 4
/* A program that stays alive to serve calls reads calls from CALLS_FD, and writes responses to RESPONSES_FD. */
#define CALLS_FD 5
#define RESPONSES_FD 6
/* How long to wait for killed processes, which may be stuck in an uninterruptible sleep. */
#define KILL_WAIT_SECONDS 5

/* A message from init or its program to the launcher. */
struct report {
  char kind;         /* h: ready to exec; s: started; x: failed to start; w: warmed up and stopped; z: exited */
  char step;         /* x: the step that failed */
  char is_contained; /* z: all processes of the run are dead */
  char is_emptied;   /* z: the run directory is empty */
  char is_unused;    /* z: no packet was sent in the run's network namespace */
  int32_t code;      /* x: errno; z: the status from wait(2) */
  int64_t started_ns, ended_ns; /* CLOCK_MONOTONIC, just before the exec and when the main process exited */
  int64_t user_ns, system_ns, minor_faults, peak_bytes;
};

/* The body of the `z` frame that the daemon receives. The body is little-endian, like every supported architecture. */
struct __attribute__((packed)) exit_info {
  uint8_t is_contained, is_removed; /* is_removed: the run directory was deleted */
  uint8_t truncated;                /* bit mask: 1 for stdout, 2 for stderr */
  uint8_t status, signal;
  int64_t started_ns, ended_ns, user_ns, system_ns, minor_faults, peak_bytes;
};

enum step {
  FORK = 'f',
  GROUP = 'g',
  NAMESPACES = 'n',
  DIRECTORY = 'd',
  VIEW = 'v',
  LAYER = 'y',
  PORTS = 'p',
  CPUS = 'c',
  LIMITS = 'l',
  USER = 'u',
  KILLED = 'k',
  EXEC = 'e'
};

/* Describes a program to start. The strings point into the frame. Absent options and flags are null. */
struct spec {
  char **arguments, **environment;
  char **view;  /* the sandbox's mounts and namespaces, as bubblewrap options */
  int shared;   /* the number of leading words of `view` that are the same for all programs */
  int template; /* a mount namespace with the shared mounts already in place, or -1 */
  int network;  /* an existing network namespace to enter, or -1 */
  char *directory;
  char *cwd;         /* the working directory, if it differs from the run directory */
  char *file, *name; /* a file to copy into the run directory, and the name of the copy */
  char **entries;    /* created before `file`: pairs of a name, after a letter for its kind, and its content */
  char *counts;      /* a file to create, which the program can write to only through REQUEST_FD */
  char *is_removed;  /* delete the run directory at the end */
  char *group;       /* the path of the cgroup.procs file to join */
  char *user;        /* UID:GID */
  char *cpus;        /* 0,1,... */
  char *limits;      /* nofile=1024,... */
  char *is_held;     /* wait for the daemon's `g` frame before the exec */
  char *is_warm;     /* the program stops itself after warming up, and resumes when it has a request */
  char *is_resident; /* the program gets CALLS_FD and RESPONSES_FD, and the daemon reads its output directly */
  char *private_port; /* keep this TCP port, and all that the program binds, off the node's network */
  char *is_confined;  /* with `private_port`: the program cannot evade that, and has its own abstract sockets */
  char *dialer_path;  /* the Unix socket at which gateways get connections to a web server */
  char *api_port;     /* listen on this private port, for the program's calls of other functions */
  char *api_path;     /* the Unix socket at which the daemon gets that listener */
  struct sock_fprog filter;
};

/* init.c: sets up the sandbox, starts the program, waits for it, and kills whatever it leaves behind. */
_Noreturn void run_init(struct spec *spec, int namespaces, uid_t uid, gid_t gid);
void parse_user(const char *user, uid_t *uid, gid_t *gid);
/* Switches to `user` (UID:GID). Does nothing if `user` is null. */
void become(const char *user);
/* Makes the permitted capabilities in this bit mask effective, and drops all others. Returns those kept. */
uint64_t keep_capabilities(uint64_t mask);

/* layers.c: mounts a writable overlay of `source` on `directory`/merged. `directory` must be empty. */
void mount_layer(const char *source, const char *directory, const char *user);
/* Makes /proc/1/fd/1 and 2 lead to the streams of the calling process, as they do for a container's first process. */
void show_streams_of_init(void);
int open_id_map(uid_t file_uid, gid_t file_gid, uid_t uid, gid_t gid);
void create_files_as(uid_t uid, gid_t gid);

/* volumes.c */
/* Returns a detached mount in which `user` owns the files. `source` is a directory, or a device with ext4. */
int open_volume(const char *source, int is_read_only, const char *user);
/* Creates the directory `path` as `user`. It follows no link, because the path leads through a tenant's files. */
void make_mount_point(const char *path, const char *user);

/* freeze.c: a mode of its own. Returns the exit status. */
int freeze_programs(int count, char **pids);

/* paging.c: two modes of their own. They return the exit status. */
int page_out(const char *cgroup, int lists);
int prefetch_pages(void);

/* firewall.c: a mode of its own. Returns the exit status. */
int hold_firewall(const char *pid);

/*
 * private-ports.c. `group` is a descriptor of the cgroup.procs file to join, and `dialer` the link to it. Both may be -1.
 * Returns the listener on `api_port`, or -1.
 */
int start_port_supervisor(const struct spec *spec, int group, int settings, int dialer);

/* dialer.c. Call this before the mounts change. */
int listen_for_gateways(const char *path);
/* Takes the listener over, and returns the bridge's end of the link to the dialer. */
int start_dialer(const struct spec *spec, int listener);
/* Sends a number on a Unix socket, with the descriptor unless that is negative. */
void send_descriptor(int to, int32_t number, int fd);
/* Returns false if no message came. `*fd` is -1 if the message had no descriptor. */
int receive_descriptor(int from, int *fd);

/* mounts.c: builds the sandbox inside the namespaces of init. */
void map_user(uid_t uid, gid_t gid);
void isolate(const struct spec *spec, int namespaces);
void detach_scratch(const struct spec *spec, int namespaces);
void build_root(char *const *view, const char *user);
/* Mounts `source` read-only on `path`, with the ids of the user namespace `id_map` unless that is -1. */
void attach_mapped(const char *source, const char *path, int id_map);
int clone_mapped(const char *source, int is_read_only, int id_map);
void make_read_only(const char *path);
uint64_t hash_sources(char *const *view, int words);
extern int is_template;
int has_word(char *const *words, const char *word);

/* channel.c: sends a frame to the daemon. `id` identifies the run; 0 means no particular run. */
void send_frame(uint32_t id, char kind, const void *body, size_t length);

/* mount-template.c: caches the mounts that all sandboxes share. */
int template_for(const struct spec *spec);
int expire_templates(void);

/* network.c: pools private network namespaces. Each namespace is held by a descriptor; -1 means none. */
int take_network(void);
void release_network(int fd);
int open_network(pid_t init);
/* Opens /proc/sys, which is read-only once the sandbox is built. */
int open_settings(void);
/* Prepares the caller's new network namespace, and closes `settings`. */
void open_private_network(int settings);
int is_network_unused(void);
/* Listens on a loopback port of the caller's network namespace. Returns -1 if `port` is null. */
int listen_on_loopback(const char *port);

/* run-directory.c: fills and empties the run directory. */
int create_directory(const struct spec *spec);
void fill_directory(const struct spec *spec, int directory);
int empty_directory(int directory);

void send_report(struct report report);

/* Returns the time of CLOCK_MONOTONIC in nanoseconds. */
int64_t now_ns(void);

/* Reads up to `size` - 1 bytes of a file as a string. Returns false if the file cannot be read. */
int read_text(const char *path, char *text, size_t size);

/* Reports the current `step` and errno to the launcher as a failed start, and exits. */
_Noreturn void fail_start(void);
/* Like `fail_start`, but also reports the path that caused the error. The path follows the report in one message. */
_Noreturn void fail_start_at(const char *path);

/* Makes `user` (UID:GID) the owner of a file. Does nothing if `user` is null. */
int set_owner(int fd, const char *user);
extern enum step step;

/*
 * A service manager that stops a service signals all its processes. The launcher and init ignore these signals, so
 * that the daemon decides what happens to programs. Programs get the default handlers.
 */
static const int IGNORED_SIGNALS[] = {SIGTERM, SIGINT, SIGHUP};

#define MUST_AT(path, call) \
  do { \
    if ((call) < 0) fail_start_at(path); \
  } while (0)
#define MUST(call) MUST_AT("", call)

#endif
