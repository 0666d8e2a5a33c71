/*
 * Most mounts are the same in every sandbox, and setting them up often takes longer than the program runs. They are
 * therefore set up once, in a template mount namespace that each program copies (mount_namespaces(7)). Later changes
 * to the host's mounts become visible when the template expires and is rebuilt.
 */
#include "launcher.h"

#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define STAGE_MS 30000
/* Each runtime, with and without network access, has its own template. */
#define MAX_STAGES 8
static struct stage {
  int fd; /* -1 if the build failed */
  char *words; /* the cache key; null if the slot is free */
  size_t length;
  int64_t built_ms;
} stages[MAX_STAGES];

static int64_t now_ms(void) { return now_ns() / 1000000; }

static void drop(struct stage *stage) {
  if (stage->words != NULL && stage->fd >= 0) close(stage->fd);
  free(stage->words);
  *stage = (struct stage){0};
}

/*
 * Drops expired templates, and returns the milliseconds until the next expiry, or -1. An idle launcher must call this
 * too, because a template keeps its file systems mounted.
 */
int end_of_stage_ms(void) {
  int next = -1;
  for (struct stage *stage = stages; stage < stages + MAX_STAGES; stage++) {
    if (stage->words == NULL) continue;
    int64_t left = stage->built_ms + STAGE_MS - now_ms();
    if (left <= 0) drop(stage);
    else if (next < 0 || left < next) next = (int)left;
  }
  return next;
}

/* Concatenates the shared options, with their NULs, and returns the length. A null `into` only measures. */
static size_t join(const struct order *order, char *into) {
  size_t length = 0;
  for (int i = 0; i < order->shared && order->view[i] != NULL; i++) {
    size_t size = strlen(order->view[i]) + 1;
    if (into != NULL) memcpy(into + length, order->view[i], size);
    length += size;
  }
  return length;
}

/* Builds the template in a child process, which is killed once we hold a descriptor of its namespace. */
static int build_stage(const struct order *order) {
  int channel[2], fd = -1;
  if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, channel) < 0) return -1;
  pid_t builder = (pid_t)syscall(SYS_clone, CLONE_NEWNS | SIGCHLD, NULL, NULL, NULL, NULL);
  if (builder == 0) {
    prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0);
    dup2(channel[1], CHANNEL);
    is_stage = 1;
    order->view[order->shared] = NULL;
    umask(0);
    step = VIEW;
    int itself = open("/proc/self/ns/mnt", O_RDONLY | O_CLOEXEC);
    build_root(order->view);
    /* Check that it can be entered. That also needs CAP_SYS_CHROOT, which a service may lack. */
    MUST(setns(itself, CLONE_NEWNS));
    tell((struct note){.kind = 'h'});
    for (;;) pause();
  }
  close(channel[1]);
  struct note note = {.code = errno};
  if (builder > 0 && recv(channel[0], &note, sizeof note, 0) == sizeof note && note.kind == 'h') {
    char name[64];
    snprintf(name, sizeof name, "/proc/%d/ns/mnt", builder);
    fd = open(name, O_RDONLY | O_CLOEXEC);
    note.code = errno;
  }
  if (fd < 0) answer(0, 'b', &note.code, sizeof note.code);
  close(channel[0]);
  if (builder > 0) {
    kill(builder, SIGKILL);
    waitpid(builder, NULL, 0);
  }
  return fd;
}

/* Returns a descriptor of the template for the shared mounts, or -1 if the program must build all its mounts. */
int stage_for(const struct order *order) {
  end_of_stage_ms();
  size_t length = join(order, NULL);
  char *words = malloc(length);
  if (words == NULL) return -1;
  join(order, words);
  struct stage *oldest = stages;
  for (struct stage *stage = stages; stage < stages + MAX_STAGES; stage++) {
    if (stage->words != NULL && stage->length == length && memcmp(stage->words, words, length) == 0) {
      free(words);
      return stage->fd;
    }
    if (stage->built_ms < oldest->built_ms) oldest = stage;
  }
  drop(oldest);
  *oldest = (struct stage){.fd = build_stage(order), .words = words, .length = length, .built_ms = now_ms()};
  return oldest->fd;
}
