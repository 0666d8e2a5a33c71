/*
 * Starts programs for the daemon, which is too large to fork quickly and too busy to wait for children. The daemon
 * runs one launcher and exchanges frames with it on descriptor 3 (frames.ts is the other end):
 *
 *     length of the rest (4 bytes), run id (4 bytes), kind (1 byte), a body that depends on the kind
 *
 * Each program has an init process: a fork of the launcher that sets up the sandbox, starts the program, waits for it,
 * and kills whatever it leaves behind. In a sandbox, init is pid 1 of a pid namespace. Otherwise it is a subreaper
 * (prctl(2)), which adopts orphans. No process can therefore escape its run, and the daemon need not search for any.
 *
 *     daemon ─ launcher ─┬ init ─ program ─ …
 *                        └ init ─ program ─ …
 *
 * Nothing here outlives the daemon: the launcher exits when descriptor 3 closes, and init processes and programs die
 * with their parents.
 *
 * This file has the event loop. start.c starts a run, runs.c follows it to its end, and init.c is its init process.
 */
#include "runs.h"

#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

/* The protocol version. It must equal VERSION in frames.ts. */
#define VERSION 16
#define MAX_FRAME (4 << 20)
/* How often to poll for init processes that are about to exit. */
#define REAP_POLL_MS 20

static int epoll_fd;

/* Kills all programs and exits. */
_Noreturn void shut_down(void) {
  for (struct run *run = runs; run != NULL; run = run->next) kill_run(run);
  /* SIGALRM ends this process if a child does not exit. */
  alarm(KILL_WAIT_SECONDS + 1);
  while (wait(NULL) > 0) {
  }
  _exit(0);
}

void watch(struct source *source) {
  struct epoll_event event = {.events = EPOLLIN, .data.ptr = source};
  epoll_ctl(epoll_fd, EPOLL_CTL_ADD, source->fd, &event);
}

/*
 * Closes an event source. The descriptor is removed from epoll first, because a forked child may still have the file
 * open, and events would then continue after the close.
 */
void close_source(struct source *source) {
  if (source->fd < 0) return;
  epoll_ctl(epoll_fd, EPOLL_CTL_DEL, source->fd, NULL);
  close(source->fd);
  source->fd = -1;
}

/*
 * Makes a system call for each 4-byte thread id in `body`, with an effective uid (-1 for the launcher's). A forked child
 * switches to that uid. If the launcher itself switched, the daemon would lose access to the launcher's descriptors in
 * /proc. The user with that uid cannot signal the child.
 */
static void call_for_threads(long call, long second, long third, int32_t uid, const char *body, const char *end) {
  pid_t helper = uid == -1 ? 0 : fork();
  if (helper > 0) waitpid(helper, NULL, 0);
  if (helper != 0) return;
  if (uid != -1 && syscall(SYS_setresuid, -1, uid, -1) < 0) _exit(1);
  for (int32_t thread; body + 4 <= end; body += 4) {
    memcpy(&thread, body, 4);
    if (thread > 0) syscall(call, thread, second, third);
  }
  if (uid != -1) _exit(0);
}

/* Handles an `A` frame: a uid, a number of CPUs, those CPUs, and thread ids, 4 bytes each. */
static void set_affinity(const char *body, const char *end) {
  cpu_set_t cpus[16]; /* enough for 16,384 CPUs */
  int32_t head[2], cpu;
  if ((size_t)(end - body) < sizeof head) return;
  memcpy(head, body, sizeof head);
  memset(cpus, 0, sizeof cpus);
  for (body += sizeof head; head[1]-- > 0 && body + 4 <= end; body += 4) {
    memcpy(&cpu, body, 4);
    CPU_SET_S((size_t)cpu, sizeof cpus, cpus);
  }
  call_for_threads(SYS_sched_setaffinity, sizeof cpus, (long)cpus, head[0], body, end);
}

/* Handles a `P` frame: a policy, flags, a nice value and a time slice as in sched_setattr(2), a uid, and thread ids. */
static void set_attributes(const char *body, const char *end) {
  int32_t head[5];
  if ((size_t)(end - body) < sizeof head) return;
  memcpy(head, body, sizeof head);
  /* Older C libraries do not declare struct sched_attr. */
  struct {
    int32_t size, policy;
    int64_t flags;
    int32_t nice, priority;
    int64_t runtime, deadline, period;
  } attributes = {.size = sizeof attributes, .policy = head[0], .flags = head[1], .nice = head[2], .runtime = head[3]};
  call_for_threads(SYS_sched_setattr, (long)&attributes, 0, head[4], body + sizeof head, end);
}

static void handle_frame(void) {
  uint32_t length, id;
  if (!read_all(&length, sizeof length) || length < 5 || length > MAX_FRAME) shut_down();
  /* The frame is unmapped right after use, because each new process briefly shares the launcher's memory. */
  char *frame = mmap(NULL, length, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (frame == MAP_FAILED || !read_all(frame, length)) shut_down();
  memcpy(&id, frame, sizeof id);
  char *body = frame + 5, *end = frame + length;
  switch (frame[4]) {
  case 'i': set_input(body, end); break;
  case 's': start_run(id, body, end); break;
  case 'P': set_attributes(body, end); break;
  case 'A': set_affinity(body, end); break;
  case 'c':
    for (int32_t fd; body + sizeof fd <= end; body += sizeof fd) {
      memcpy(&fd, body, sizeof fd);
      close(fd);
    }
    break;
  default:
    for (struct run *run = runs; run != NULL; run = run->next) {
      if (run->id != id) continue;
      if (frame[4] == 'k') kill_run(run);
      else if (frame[4] == 't') terminate_run(run);
      else if (frame[4] == 'p') write_from_start(run->input, body, end);
      else if (frame[4] == 'r') write_from_start(run->request, body, end);
      else resume_run(run);
    }
  }
  munmap(frame, length);
}

int main(int count, char **words) {
  if (count > 1 && strcmp(words[1], "--freeze") == 0) return freeze_programs(count - 2, words + 2);
  if (count == 3 && strcmp(words[1], "--firewall") == 0) return hold_firewall(words[2]);
  if (count > 2 && strcmp(words[1], "--page-out") == 0) return page_out(words[2], count > 3);
  if (count == 2 && strcmp(words[1], "--prefetch") == 0) return prefetch_pages();
  struct stat channel;
  if (fstat(CHANNEL_FD, &channel) < 0 || !S_ISSOCK(channel.st_mode)) {
    fputs("This is an internal helper of fsched; see fsched start --help.\n", stderr);
    return 2;
  }
  fcntl(CHANNEL_FD, F_SETFD, FD_CLOEXEC);
  prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0);
  for (size_t i = 0; i < sizeof IGNORED_SIGNALS / sizeof *IGNORED_SIGNALS; i++) signal(IGNORED_SIGNALS[i], SIG_IGN);
  sigset_t control_signals;
  sigemptyset(&control_signals);
  sigaddset(&control_signals, KILL_SIGNAL);
  sigaddset(&control_signals, RESUME_SIGNAL);
  sigaddset(&control_signals, TERMINATE_SIGNAL);
  sigprocmask(SIG_BLOCK, &control_signals, NULL);
  epoll_fd = epoll_create1(EPOLL_CLOEXEC);
  struct source daemon = {NULL, CHANNEL_FD};
  watch(&daemon);
  const uint32_t version = VERSION;
  send_frame(0, 'v', &version, sizeof version);
  for (int any_exiting = 0;;) {
    struct epoll_event ready[64];
    int count = epoll_wait(epoll_fd, ready, 64, any_exiting ? REAP_POLL_MS : expire_templates());
    for (int i = 0; i < count; i++) {
      struct source *source = ready[i].data.ptr;
      struct run *run = source->run;
      if (run == NULL) handle_frame();
      else if (source->fd < 0) continue;
      else if (source == &run->reports) read_report(run);
      else read_output(run, source == &run->output[1]);
    }
    any_exiting = free_finished_runs();
  }
}
