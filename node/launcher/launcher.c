/*
 * Starts programs for the daemon, which is too large to fork quickly and too busy to wait for children. The daemon runs
 * one launcher and exchanges frames with it on descriptor 3 (frames.ts is the other end):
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
#include "launcher.h"

#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

/* The protocol version. It must equal VERSION in frames.ts. */
#define VERSION 9
#define MAX_FRAME (4 << 20)
#define MAX_WORDS 65536
/* How often to poll for init processes that are about to exit. */
#define REAP_POLL_MS 20
#define FIRST_SPARE_FD 16
#ifndef SYS_close_range
#define SYS_close_range 436
#endif

struct run;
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
  uint64_t left[2]; /* how many more bytes of each stream are forwarded */
  char *directory;           /* the run directory, if it is to be deleted */
  int input, request;     /* a warm program's stdin and request, written when the request arrives; otherwise -1 */
  int is_killed, is_finished;
  int has_private_network, network;  /* whether it has a private network namespace, and its descriptor (-1 until known) */
  struct report start_failure;
  struct exit_info exit_info;
};

static struct run *runs;
static int epoll_fd;
/* The standard input of the next program to start, or -1 for /dev/null. */
static int input = -1;

static void kill_run(struct run *run) {
  run->is_killed = 1;
  if (run->reports.fd < 0) return;
  kill(run->init, KILL_SIGNAL);
  (void)!send(run->reports.fd, "k", 1, MSG_NOSIGNAL);
}

static void terminate_run(const struct run *run) {
  if (run->reports.fd >= 0) kill(run->init, TERMINATE_SIGNAL);
}

/* Kills all programs and exits. */
static _Noreturn void shut_down(void) {
  for (struct run *run = runs; run != NULL; run = run->next) kill_run(run);
  /* SIGALRM ends this process if a child does not exit. */
  alarm(KILL_WAIT_SECONDS + 1);
  while (wait(NULL) > 0) {
  }
  _exit(0);
}

/* Blocks until the frame is sent. This cannot deadlock, because the daemon always reads. */
void send_frame(uint32_t id, char kind, const void *body, size_t length) {
  uint32_t rest = (uint32_t)(5 + length);
  char head[9];
  memcpy(head, &rest, 4);
  memcpy(head + 4, &id, 4);
  head[8] = kind;
  struct iovec parts[2] = {{head, sizeof head}, {(void *)body, length}};
  struct msghdr message = {.msg_iov = parts, .msg_iovlen = 2};
  for (size_t left = sizeof head + length; left > 0;) {
    ssize_t sent = sendmsg(CHANNEL_FD, &message, MSG_NOSIGNAL);
    if (sent < 0 && errno == EINTR) continue;
    if (sent < 0) shut_down();
    left -= (size_t)sent;
    for (int i = 0; i < 2; i++) {
      size_t taken = (size_t)sent < parts[i].iov_len ? (size_t)sent : parts[i].iov_len;
      parts[i].iov_base = (char *)parts[i].iov_base + taken;
      parts[i].iov_len -= taken;
      sent -= (ssize_t)taken;
    }
  }
}

static void send_start_failure(uint32_t id, enum step failed, int32_t code) {
  char body[5] = {(char)failed};
  memcpy(body + 1, &code, sizeof code);
  send_frame(id, 'x', body, sizeof body);
}

static void watch(struct source *source) {
  struct epoll_event event = {.events = EPOLLIN, .data.ptr = source};
  epoll_ctl(epoll_fd, EPOLL_CTL_ADD, source->fd, &event);
}

/*
 * Removes the descriptor from epoll first: a fork may still have the file open, so events would continue after close.
 */
static void close_source(struct source *source) {
  if (source->fd < 0) return;
  epoll_ctl(epoll_fd, EPOLL_CTL_DEL, source->fd, NULL);
  close(source->fd);
  source->fd = -1;
}

/* Sends the run's result, once init has closed its socket and both output streams have ended. */
static void finish_run(struct run *run) {
  if (run->reports.fd >= 0 || run->is_finished) return;
  for (int i = 0; i < 2; i++) {
    if (!run->exit_info.is_contained) close_source(&run->output[i]);
    if (run->output[i].fd >= 0) return;
  }
  for (int i = 0; i < 2; i++) {
    if (run->drainers[i] <= 0) continue;
    kill(run->drainers[i], SIGKILL);
    waitpid(run->drainers[i], NULL, 0);
  }
  run->is_finished = 1;
  if (run->exit_info.is_removed) run->exit_info.is_removed = run->directory != NULL && rmdir(run->directory) == 0;
  if (run->start_failure.kind != 0) send_start_failure(run->id, (enum step)run->start_failure.step, run->start_failure.code);
  else send_frame(run->id, 'z', &run->exit_info, sizeof run->exit_info);
}

static void record_exit(struct exit_info *exit_info, const struct report *report) {
  int signal = WIFSIGNALED(report->code) ? WTERMSIG(report->code) : 0;
  *exit_info = (struct exit_info){
      .is_contained = (uint8_t)report->is_contained,
      .is_removed = (uint8_t)report->is_emptied,
      .truncated = exit_info->truncated,
      .status = (uint8_t)(signal > 0 ? 128 + signal : WEXITSTATUS(report->code)),
      .signal = (uint8_t)signal,
      .started_ns = report->started_ns,
      .ended_ns = report->ended_ns,
      .user_ns = report->user_ns,
      .system_ns = report->system_ns,
      .minor_faults = report->minor_faults,
      .peak_bytes = report->peak_bytes,
  };
}

static void read_report(struct run *run) {
  struct report report = {0};
  union {
    char bytes[CMSG_SPACE(sizeof(struct ucred))];
    struct cmsghdr aligned;
  } control;
  struct iovec part = {&report, sizeof report};
  struct msghdr message = {.msg_iov = &part, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = sizeof control};
  ssize_t length = recvmsg(run->reports.fd, &message, MSG_CMSG_CLOEXEC);
  /* ECONNRESET means that init exited with unread input. The reports that it sent can still be read. */
  if (length < 0 && (errno == EINTR || errno == ECONNRESET)) return;
  if (length <= 0) {
    close_source(&run->reports);
    return finish_run(run);
  }
  if (report.kind == 'x') run->start_failure = report;
  if (report.kind == 'z') record_exit(&run->exit_info, &report);
  if (report.kind == 's' || report.kind == 'w') send_frame(run->id, report.kind, NULL, 0);
  if (report.kind == 'z' && run->network >= 0) {
    if (report.is_unused) release_network(run->network);
    else close(run->network);
    run->network = -1;
  }
  if (report.kind != 'h') return;
  if (run->has_private_network && run->network < 0) run->network = open_network(run->init);
  /* The kernel translates the sender's pid into our pid namespace (unix(7)). */
  struct cmsghdr *header = CMSG_FIRSTHDR(&message);
  struct ucred sender = {0};
  if (header != NULL && header->cmsg_type == SCM_CREDENTIALS) memcpy(&sender, CMSG_DATA(header), sizeof sender);
  send_frame(run->id, 'h', &sender.pid, sizeof sender.pid);
  if (run->is_killed) kill_run(run);
}

/* Discards output beyond the limit in a separate process, so that a flood of output cannot stall the event loop. */
static pid_t drain(int fd) {
  pid_t pid = fork();
  if (pid != 0) return pid;
  prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0);
  setpriority(PRIO_PROCESS, 0, 10);
  dup2(fd, 0);
  syscall(SYS_close_range, 1, ~0U, 0);
  static char buffer[65536];
  while (read(0, buffer, sizeof buffer) > 0) {
  }
  _exit(0);
}

static void read_output(struct run *run, int stream) {
  static char buffer[65536];
  struct source *source = &run->output[stream];
  ssize_t length = read(source->fd, buffer, sizeof buffer);
  if (length < 0 && errno == EINTR) return;
  if (length <= 0) {
    close_source(source);
    return finish_run(run);
  }
  uint64_t forwarded = (uint64_t)length < run->left[stream] ? (uint64_t)length : run->left[stream];
  run->left[stream] -= forwarded;
  if (forwarded > 0) send_frame(run->id, stream == 0 ? 'o' : 'e', buffer, forwarded);
  if (forwarded == (uint64_t)length || run->drainers[stream] != 0) return;
  run->exit_info.truncated |= (uint8_t)(1 << stream);
  run->drainers[stream] = drain(source->fd);
  /* If the fork failed, the event loop keeps reading the stream. */
  if (run->drainers[stream] > 0) close_source(source);
}

/*
 * Returns the next item with this letter from `*at` on, or null. An item consists of a letter, a 4-byte length, that
 * many bytes, and a NUL that the length does not count.
 */
static char *next_item(char letter, char **at, char *end, uint32_t *length) {
  while (end - *at >= 6) {
    char *item = *at;
    memcpy(length, item + 1, 4);
    if (*length > (size_t)(end - item) - 6) return NULL;
    *at = item + 6 + *length;
    if (*item == letter) return item + 5;
  }
  return NULL;
}

static char *item_of(char letter, char *frame, char *end) {
  uint32_t length;
  return next_item(letter, &frame, end, &length);
}

/*
 * Returns all items with this letter as a null-terminated array, or null if there are too many. The arrays share one
 * buffer, which the letter `a` resets.
 */
static char **items_of(char letter, char *frame, char *end) {
  static char *words[MAX_WORDS];
  static size_t used;
  if (letter == 'a') used = 0;
  char **first = words + used;
  uint32_t length;
  for (char *item; used < MAX_WORDS && (item = next_item(letter, &frame, end, &length)) != NULL;) words[used++] = item;
  if (used == MAX_WORDS) return NULL;
  words[used++] = NULL;
  return first;
}

static int parse_spec(struct spec *spec, char *frame, char *end) {
  *spec = (struct spec){
      .arguments = items_of('a', frame, end),
      .environment = items_of('e', frame, end),
      .view = items_of('v', frame, end),
      .entries = items_of('E', frame, end),
      .template = -1,
      .network = -1,
      .directory = item_of('d', frame, end),
      .cwd = item_of('D', frame, end),
      .file = item_of('t', frame, end),
      .name = item_of('n', frame, end),
      .counts = item_of('m', frame, end),
      .is_removed = item_of('r', frame, end),
      .group = item_of('g', frame, end),
      .user = item_of('u', frame, end),
      .cpus = item_of('c', frame, end),
      .limits = item_of('l', frame, end),
      .is_held = item_of('h', frame, end),
      .is_warm = item_of('w', frame, end),
      .is_resident = item_of('R', frame, end),
  };
  char *shared = item_of('b', frame, end);
  if (shared != NULL) spec->shared = atoi(shared);
  uint32_t length = 0;
  char *filter = next_item('f', &frame, end, &length);
  if (filter != NULL) spec->filter = (struct sock_fprog){(unsigned short)(length / sizeof(struct sock_filter)), (struct sock_filter *)(void *)filter};
  if (spec->file != NULL && spec->name == NULL) return 0;
  return spec->view != NULL && spec->entries != NULL && spec->arguments[0] != NULL && spec->directory != NULL;
}

static int namespaces_of(char *const *view) {
  static const struct {
    const char *option;
    int flag;
  } NAMESPACE_OPTIONS[] = {
      {"--unshare-pid", CLONE_NEWPID}, {"--unshare-ipc", CLONE_NEWIPC}, {"--unshare-uts", CLONE_NEWUTS},
      {"--unshare-net", CLONE_NEWNET}, {"--unshare-user", CLONE_NEWUSER},
  };
  int flags = *view == NULL ? 0 : CLONE_NEWNS;
  for (size_t i = 0; i < sizeof NAMESPACE_OPTIONS / sizeof *NAMESPACE_OPTIONS; i++)
    if (has_word(view, NAMESPACE_OPTIONS[i].option)) flags |= NAMESPACE_OPTIONS[i].flag;
  return flags;
}

int set_owner(int fd, const char *user) {
  if (user == NULL) return 0;
  char *rest;
  uid_t uid = (uid_t)strtoul(user, &rest, 10);
  return fchown(fd, uid, (gid_t)strtoul(rest + 1, NULL, 10));
}

/*
 * Runs in the new init process. Moves each of `descriptors` to the number that is its index (standard streams, control
 * socket, request or counts file, resident pipes), puts the namespaces after them, and closes the rest.
 */
static _Noreturn void start_init(struct spec *spec, int *descriptors, int flags, uid_t uid, gid_t gid) {
  int last = descriptors[RESPONSES_FD] >= 0 ? RESPONSES_FD : descriptors[REQUEST_FD] >= 0 ? REQUEST_FD : CHANNEL_FD;
  /* Move descriptors to high numbers first, so that dup2 overwrites none that is still needed. */
  int *const namespaces[] = {&spec->template, &spec->network};
  for (int i = 0; i < 2; i++)
    if (*namespaces[i] >= 0) *namespaces[i] = fcntl(*namespaces[i], F_DUPFD, FIRST_SPARE_FD);
  for (int fd = 0; fd <= last; fd++)
    if (descriptors[fd] >= 0 && descriptors[fd] <= last) descriptors[fd] = fcntl(descriptors[fd], F_DUPFD, FIRST_SPARE_FD);
  for (int fd = 0; fd <= last; fd++) {
    if (descriptors[fd] >= 0) dup2(descriptors[fd], fd);
    else close(fd);
  }
  for (int i = 0; i < 2; i++)
    if (*namespaces[i] >= 0) *namespaces[i] = dup2(*namespaces[i], ++last);
  syscall(SYS_close_range, last + 1, ~0U, 0);
  fcntl(CHANNEL_FD, F_SETFD, FD_CLOEXEC);
  run_init(spec, flags, uid, gid);
}

static void close_all(const int *descriptors, int count) {
  for (int i = 0; i < count; i++)
    if (descriptors[i] >= 0) close(descriptors[i]);
}

/* Creates an anonymous in-memory file. */
static int create_memory_file(void) { return memfd_create("input", MFD_CLOEXEC); }

/* Writes without moving the shared file offset, so that the program reads from the start. */
static void write_from_start(int fd, const char *from, const char *end) {
  for (off_t at = 0; fd >= 0 && from + at < end;) {
    ssize_t written = pwrite(fd, from + at, (size_t)(end - from) - (size_t)at, at);
    if (written < 0) break;
    at += written;
  }
}

static void start_run(uint32_t id, char *frame, char *end) {
  static struct spec spec;
  int channel[2] = {-1, -1}, pipes[2][2] = {{-1, -1}, {-1, -1}}, yes = 1, dev_null = -1, request = -1, has_private_network = 0;
  int calls[2] = {-1, -1}, responses[2] = {-1, -1};
  struct run *run = calloc(1, sizeof *run);
  pid_t init = -1;
  spec.network = -1;
  errno = EINVAL;
  int is_ready = run != NULL && parse_spec(&spec, frame, end);
  if (is_ready && spec.is_warm != NULL) is_ready = (input = create_memory_file()) >= 0 && (request = create_memory_file()) >= 0;
  if (is_ready && spec.is_resident != NULL) is_ready = pipe2(calls, O_CLOEXEC) == 0 && pipe2(responses, O_CLOEXEC) == 0;
  if (is_ready && spec.counts != NULL)
    is_ready = (request = open(spec.counts, O_WRONLY | O_APPEND | O_CREAT | O_EXCL | O_CLOEXEC, 0600)) >= 0;
  is_ready = is_ready && (input >= 0 || (dev_null = open("/dev/null", O_RDWR | O_CLOEXEC)) >= 0) &&
                 socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, channel) == 0 && pipe2(pipes[0], O_CLOEXEC) == 0 &&
                 pipe2(pipes[1], O_CLOEXEC) == 0 && setsockopt(channel[0], SOL_SOCKET, SO_PASSCRED, &yes, sizeof yes) == 0;
  if (is_ready) {
    /* The program must own these to reopen them by name, as in /dev/stdout. */
    if (input >= 0) set_owner(input, spec.user);
    if (spec.is_warm != NULL) set_owner(request, spec.user);
    for (int i = 0; i < 2; i++) set_owner(pipes[i][1], spec.user);
    int flags = namespaces_of(spec.view);
    /* A process in a new user namespace cannot enter namespaces that were created outside it. */
    if (!(flags & CLONE_NEWUSER)) {
      if ((flags & CLONE_NEWNS) && spec.shared > 0) spec.template = template_for(&spec);
      if (spec.template >= 0) flags &= ~CLONE_NEWNS;
      has_private_network = (flags & CLONE_NEWNET) != 0;
      if (has_private_network) spec.network = take_network();
      if (spec.network >= 0) flags &= ~CLONE_NEWNET;
    }
    uid_t uid = geteuid();
    gid_t gid = getegid();
    init = (pid_t)syscall(SYS_clone, flags | SIGCHLD, NULL, NULL, NULL, NULL);
    if (init == 0) start_init(&spec, (int[]){input >= 0 ? input : dev_null, pipes[0][1], pipes[1][1], channel[1], request, calls[0], responses[1]}, flags, uid, gid);
  }
  int failure = errno;
  int is_warm = init > 0 && spec.is_warm != NULL, own_input = input;
  close_all((int[]){is_warm ? -1 : input, is_warm ? -1 : request, dev_null, channel[1], pipes[0][1], pipes[1][1], calls[0], responses[1]}, 8);
  input = -1;
  if (init < 0) {
    close_all((int[]){channel[0], pipes[0][0], pipes[1][0], spec.network, calls[1], responses[0]}, 6);
    free(run);
    return send_start_failure(id, FORK, failure);
  }
  char *limit = item_of('o', frame, end);
  uint64_t limit_bytes = limit == NULL ? 0 : strtoull(limit, NULL, 10);
  /* Until init reports otherwise, assume that the program was killed and may have left processes behind. */
  *run = (struct run){
      .next = runs,
      .id = id,
      .init = init,
      .input = is_warm ? own_input : -1,
      .request = is_warm ? request : -1,
      .has_private_network = has_private_network,
      .network = spec.network,
      .directory = spec.is_removed == NULL ? NULL : strdup(spec.directory),
      .reports = {run, channel[0]},
      .output = {{run, pipes[0][0]}, {run, pipes[1][0]}},
      .left = {limit_bytes, limit_bytes},
      .exit_info = {.status = 128 + SIGKILL, .signal = SIGKILL},
  };
  runs = run;
  watch(&run->reports);
  if (spec.is_resident != NULL) {
    /*
     * Node cannot receive descriptors, so it opens these through /proc. They stay open until its `c` frame, even if
     * the program ends first, so that their numbers are not reused for another program.
     */
    int32_t ends[] = {getpid(), calls[1], responses[0], pipes[0][0], pipes[1][0]};
    run->output[0].fd = run->output[1].fd = -1;
    return send_frame(id, 'p', ends, sizeof ends);
  }
  watch(&run->output[0]);
  watch(&run->output[1]);
}

/* Reads exactly `length` bytes from the daemon. Returns false at the end of the stream. */
static int read_all(void *buffer, size_t length) {
  for (size_t done = 0; done < length;) {
    ssize_t count = read(CHANNEL_FD, (char *)buffer + done, length - done);
    if (count < 0 && errno == EINTR) continue;
    if (count <= 0) return 0;
    done += (size_t)count;
  }
  return 1;
}

/* Releases a held program, or resumes a warm one whose input and request have been written. */
static void resume_run(struct run *run) {
  if (run->request < 0) {
    if (run->reports.fd >= 0) (void)!send(run->reports.fd, "g", 1, MSG_NOSIGNAL);
    return;
  }
  close_all((int[]){run->input, run->request}, 2);
  run->input = run->request = -1;
  if (run->reports.fd >= 0) kill(run->init, RESUME_SIGNAL);
}

/*
 * Handles a `P` frame: a scheduling policy, the effective uid that sets it (-1 for ours), and thread ids, 4 bytes
 * each. A fork switches to that uid, because switching here would deny the daemon access to our descriptors in /proc.
 * That user cannot signal the fork.
 */
static void set_policy(const char *body, const char *end) {
  int32_t policy, uid, thread;
  if (end - body < 8) return;
  memcpy(&policy, body, 4);
  memcpy(&uid, body + 4, 4);
  pid_t helper = uid == -1 ? 0 : fork();
  if (helper > 0) waitpid(helper, NULL, 0);
  if (helper != 0) return;
  if (uid != -1 && syscall(SYS_setresuid, -1, uid, -1) < 0) _exit(1);
  for (body += 8; body + 4 <= end; body += 4) {
    memcpy(&thread, body, 4);
    if (thread > 0) syscall(SYS_sched_setscheduler, thread, policy, &(struct sched_param){0});
  }
  if (uid != -1) _exit(0);
}

static void handle_frame(void) {
  uint32_t length, id;
  if (!read_all(&length, sizeof length) || length < 5 || length > MAX_FRAME) shut_down();
  /* Unmapped right after use, because each new process briefly shares this process's memory. */
  char *frame = mmap(NULL, length, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (frame == MAP_FAILED || !read_all(frame, length)) shut_down();
  memcpy(&id, frame, sizeof id);
  char *body = frame + 5, *end = frame + length;
  switch (frame[4]) {
  case 'i':
    if (input >= 0) close(input);
    write_from_start(input = create_memory_file(), body, end);
    break;
  case 's': start_run(id, body, end); break;
  case 'P': set_policy(body, end); break;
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

/*
 * Frees finished runs. Call it only between batches of epoll events, which may still point to such a run. An init
 * process exits slowly, because the kernel first tears down its namespaces, so this does not wait for it. Returns
 * whether any is still exiting.
 */
static int free_finished_runs(void) {
  int any_exiting = 0;
  for (struct run **link = &runs; *link != NULL;) {
    struct run *run = *link;
    int is_exiting = run->is_finished && waitpid(run->init, NULL, WNOHANG) == 0;
    any_exiting |= is_exiting;
    if (run->is_finished && !is_exiting) {
      *link = run->next;
      close_all((int[]){run->input, run->request, run->network}, 3);
      free(run->directory);
      free(run);
    } else link = &run->next;
  }
  return any_exiting;
}

int main(void) {
  struct stat channel;
  if (fstat(CHANNEL_FD, &channel) < 0 || !S_ISSOCK(channel.st_mode)) {
    fputs("This starts programs for fsched, which starts it: see fsched start --help.\n", stderr);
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
