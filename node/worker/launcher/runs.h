/* Declarations for the launcher's main process, which tracks all runs. Init processes do not use them. */
#ifndef FSCHED_RUNS_H
#define FSCHED_RUNS_H
#include "launcher.h"

#include <sys/syscall.h>

#ifndef SYS_close_range
#define SYS_close_range 436
#endif

struct run;
/* A descriptor that the event loop watches. */
struct source {
  struct run *run; /* null for the daemon's socket */
  int fd;          /* -1 after the end of the stream */
};

struct run {
  struct run *next;
  uint32_t id;
  pid_t init;
  struct source reports, output[2];
  pid_t drainers[2];
  uint64_t left[2];   /* how many more bytes of each stream are forwarded */
  char *directory;    /* the run directory, if it is to be deleted */
  int input, request; /* a warm program's stdin and request, written when the request arrives; otherwise -1 */
  int is_killed, is_finished;
  int has_private_network;
  int network; /* the descriptor of the run's network namespace; -1 until it is known */
  struct report start_failure;
  char *failed_path; /* the path that `start_failure` is about, or null */
  struct exit_info exit_info;
};

/* launcher.c: the event loop. */
void watch(struct source *source);
void close_source(struct source *source);
_Noreturn void shut_down(void);

/* channel.c: the socket to the daemon. */
int read_all(void *buffer, size_t length);
void send_start_failure(uint32_t id, enum step failed, int32_t code, const char *path);

/* spec.c: `parse_spec` returns false if the frame is incomplete or has too many words. */
int parse_spec(struct spec *spec, char *frame, char *end);
char *item_of(char letter, char *frame, char *end);

/* start.c: starts a run and adds it to `runs`. */
void set_input(const char *body, const char *end);
void start_run(uint32_t id, char *frame, char *end);
void write_from_start(int fd, const char *from, const char *end);
void close_all(const int *descriptors, int count);

/* runs.c: runs that have started. */
extern struct run *runs;
void kill_run(struct run *run);
void terminate_run(const struct run *run);
void resume_run(struct run *run);
void read_report(struct run *run);
void read_output(struct run *run, int stream);
int free_finished_runs(void);

#endif
