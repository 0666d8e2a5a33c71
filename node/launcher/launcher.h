/* What the files of the launcher share; launcher.c says what it is. */
#ifndef FSCHED_LAUNCHER_H
#define FSCHED_LAUNCHER_H
#define _GNU_SOURCE
#include <errno.h>
#include <linux/filter.h>
#include <signal.h>
#include <stdint.h>
#include <sys/types.h>

/* The daemon is at the other end; in a keeper and its program it is the launcher. */
#define CHANNEL 3
/* Orders a keeper to end its program; blocked until it can hear it. */
#define ORDER_TO_END SIGUSR1
/* Has a program that stands warm go on. */
#define ORDER_TO_GO SIGUSR2
/* Makes a keeper send SIGTERM to its program. */
#define ORDER_TO_TERMINATE SIGPWR
/* Where a warm program finds what it is asked, once it goes on. */
#define REQUEST 4
/* A resident program reads calls from the first, and writes responses to the second. */
#define CALLS 5
#define RESPONSES 6
/* Processes that no signal ends, because they wait in the kernel, are given up after so long. */
#define GIVE_UP_SECONDS 5

/* What a keeper or its program tells the launcher. */
struct note {
  char kind; /* h: the program stands ready; s: it has begun; x: it could not; w: it stands warm; z: it is over */
  char step; /* x: what failed */
  char is_contained; /* z: nothing of it is alive */
  char is_emptied;   /* z: nor is anything in its working directory */
  char is_unused;    /* z: nor was anything sent over its network */
  int32_t code; /* x: errno; z: as wait(2) gives it */
  int64_t started_ns, ended_ns; /* CLOCK_MONOTONIC: just before the exec, and as soon as the program itself was over */
  int64_t user_ns, system_ns, minor_faults, peak_bytes;
};

/* The same for the daemon; little-endian, as all machines that we run on. */
struct __attribute__((packed)) ending {
  uint8_t is_contained, is_removed; /* is_removed: its working directory */
  uint8_t truncated;                /* 1 for stdout, 2 for stderr */
  uint8_t status, signal;
  int64_t started_ns, ended_ns, user_ns, system_ns, minor_faults, peak_bytes;
};

enum step { FORK = 'f', GROUP = 'g', NAMESPACES = 'n', FOLDER = 'd', VIEW = 'v', CPUS = 'c', LIMITS = 'l', USER = 'u', KILLED = 'k', EXEC = 'e' };

/* A program to start. All that is pointed to lies in its frame; null: not wanted. */
struct order {
  char **arguments, **environment;
  char **view; /* options of bubblewrap */
  int shared;  /* as many words of it are the same for all programs */
  int stage;   /* a namespace of mounts in which these are built; -1: none */
  int network; /* a namespace that is there already; -1: none */
  char *directory;
  char *cwd;         /* its working directory, if that is not `directory` itself */
  char *file, *name; /* its file, and what that is called in the directory, where it isn't yet */
  char **entries;    /* created before `file`: pairs of a name and its content; a name that ends in / is a directory */
  char *counts;      /* a file that is made, and that it can write to by its descriptor REQUEST alone */
  char *is_removed;  /* the directory, at the end */
  char *group;   /* path of its cgroup.procs */
  char *user;    /* UID:GID */
  char *cpus;    /* 0,1,... */
  char *limits;  /* nofile=1024,... */
  char *is_held; /* until the daemon says go */
  char *is_warm; /* stops itself when it has made all ready, and then waits for a request */
  char *is_resident; /* has CALLS and RESPONSES, and the daemon reads its output directly */
  struct sock_fprog filter;
};

/* keeper.c: makes its namespaces, starts the program, waits for it, and leaves nothing of it alive. */
_Noreturn void keep(struct order *order, int namespaces, uid_t uid, gid_t gid);

/* view.c: what a program sees of the machine, once the keeper has its namespaces. */
void map_user(uid_t uid, gid_t gid);
void isolate(const struct order *order, int namespaces);
void detach_scratch(const struct order *order, int namespaces);
void build_root(char *const *view);
extern int is_stage;
int has_word(char *const *words, const char *word);

/* launcher.c: to the daemon, of this program; 0: of none. */
void answer(uint32_t id, char kind, const void *body, size_t length);

/* stage.c: what is the same for all programs. */
int stage_for(const struct order *order);
int end_of_stage_ms(void);

/* network.c: the one that a program has to itself, by a descriptor; -1: none. */
int take_network(void);
void give_network(int fd);
int open_network(pid_t keeper);
void raise_loopback(void);
int is_network_unused(void);

/* folder.c: the working directory of a program. */
void furnish(const struct order *order, int folder);
int empty_folder(int folder);

void tell(struct note note);

/* CLOCK_MONOTONIC. */
int64_t now_ns(void);

/* The beginning of a small file; false when it can't be read. */
int read_text(const char *path, char *text, size_t size);

/* Tells the launcher that the program could not be started, by the step that it is in and errno. */
_Noreturn void refuse(void);

/* Gives a file to the program's user, if it has one. */
int give(int fd, const char *user);
extern enum step step;

/*
 * A service that is stopped has all of its processes told so. The daemon decides what that means for programs, which have
 * these signals as ever.
 */
static const int IGNORED[] = {SIGTERM, SIGINT, SIGHUP};

#define MUST(call) \
  do { \
    if ((call) < 0) refuse(); \
  } while (0)

#endif
