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
#define LOOK_AGAIN_MS 20
#define OUT_OF_THE_WAY 16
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
  pid_t keeper;
  struct source notes, output[2];
  pid_t drainers[2];
  uint64_t left[2]; /* how many more bytes of each stream are forwarded */
  char *folder;           /* the run directory, if it is to be deleted */
  int input, request;     /* a warm program's stdin and request, written when the request arrives; otherwise -1 */
  int is_killed, is_over;
  int is_alone, network;  /* whether it has a private network namespace, and its descriptor (-1 until known) */
  struct note refusal;
  struct ending ending;
};

static struct run *runs;
static int events;
/* The standard input of the next program to start, or -1 for /dev/null. */
static int input = -1;

static void stop(struct run *run) {
  run->is_killed = 1;
  if (run->notes.fd < 0) return;
  kill(run->keeper, ORDER_TO_END);
  (void)!send(run->notes.fd, "k", 1, MSG_NOSIGNAL);
}

static void terminate(const struct run *run) {
  if (run->notes.fd >= 0) kill(run->keeper, ORDER_TO_TERMINATE);
}

/* Kills all programs and exits. */
static _Noreturn void leave(void) {
  for (struct run *run = runs; run != NULL; run = run->next) stop(run);
  /* SIGALRM ends this process if a child does not exit. */
  alarm(GIVE_UP_SECONDS + 1);
  while (wait(NULL) > 0) {
  }
  _exit(0);
}

/* Blocks until the frame is sent. This cannot deadlock, because the daemon always reads. */
void answer(uint32_t id, char kind, const void *body, size_t length) {
  uint32_t rest = (uint32_t)(5 + length);
  char head[9];
  memcpy(head, &rest, 4);
  memcpy(head + 4, &id, 4);
  head[8] = kind;
  struct iovec parts[2] = {{head, sizeof head}, {(void *)body, length}};
  struct msghdr message = {.msg_iov = parts, .msg_iovlen = 2};
  for (size_t left = sizeof head + length; left > 0;) {
    ssize_t sent = sendmsg(CHANNEL, &message, MSG_NOSIGNAL);
    if (sent < 0 && errno == EINTR) continue;
    if (sent < 0) leave();
    left -= (size_t)sent;
    for (int i = 0; i < 2; i++) {
      size_t taken = (size_t)sent < parts[i].iov_len ? (size_t)sent : parts[i].iov_len;
      parts[i].iov_base = (char *)parts[i].iov_base + taken;
      parts[i].iov_len -= taken;
      sent -= (ssize_t)taken;
    }
  }
}

static void refuse_start(uint32_t id, enum step failed, int32_t code) {
  char body[5] = {(char)failed};
  memcpy(body + 1, &code, sizeof code);
  answer(id, 'x', body, sizeof body);
}

static void watch(struct source *source) {
  struct epoll_event event = {.events = EPOLLIN, .data.ptr = source};
  epoll_ctl(events, EPOLL_CTL_ADD, source->fd, &event);
}

/*
 * Removes the descriptor from epoll first: a fork may still have the file open, so events would continue after close.
 */
static void end_source(struct source *source) {
  if (source->fd < 0) return;
  epoll_ctl(events, EPOLL_CTL_DEL, source->fd, NULL);
  close(source->fd);
  source->fd = -1;
}

/* Sends the run's result, once init has closed its socket and both output streams have ended. */
static void conclude(struct run *run) {
  if (run->notes.fd >= 0 || run->is_over) return;
  for (int i = 0; i < 2; i++) {
    if (!run->ending.is_contained) end_source(&run->output[i]);
    if (run->output[i].fd >= 0) return;
  }
  for (int i = 0; i < 2; i++) {
    if (run->drainers[i] <= 0) continue;
    kill(run->drainers[i], SIGKILL);
    waitpid(run->drainers[i], NULL, 0);
  }
  run->is_over = 1;
  if (run->ending.is_removed) run->ending.is_removed = run->folder != NULL && rmdir(run->folder) == 0;
  if (run->refusal.kind != 0) refuse_start(run->id, (enum step)run->refusal.step, run->refusal.code);
  else answer(run->id, 'z', &run->ending, sizeof run->ending);
}

static void note_end(struct ending *ending, const struct note *note) {
  int signal = WIFSIGNALED(note->code) ? WTERMSIG(note->code) : 0;
  *ending = (struct ending){
      .is_contained = (uint8_t)note->is_contained,
      .is_removed = (uint8_t)note->is_emptied,
      .truncated = ending->truncated,
      .status = (uint8_t)(signal > 0 ? 128 + signal : WEXITSTATUS(note->code)),
      .signal = (uint8_t)signal,
      .started_ns = note->started_ns,
      .ended_ns = note->ended_ns,
      .user_ns = note->user_ns,
      .system_ns = note->system_ns,
      .minor_faults = note->minor_faults,
      .peak_bytes = note->peak_bytes,
  };
}

static void read_note(struct run *run) {
  struct note note = {0};
  union {
    char bytes[CMSG_SPACE(sizeof(struct ucred))];
    struct cmsghdr aligned;
  } control;
  struct iovec part = {&note, sizeof note};
  struct msghdr message = {.msg_iov = &part, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = sizeof control};
  ssize_t length = recvmsg(run->notes.fd, &message, MSG_CMSG_CLOEXEC);
  /* ECONNRESET means that init exited with unread input. The reports that it sent can still be read. */
  if (length < 0 && (errno == EINTR || errno == ECONNRESET)) return;
  if (length <= 0) {
    end_source(&run->notes);
    return conclude(run);
  }
  if (note.kind == 'x') run->refusal = note;
  if (note.kind == 'z') note_end(&run->ending, &note);
  if (note.kind == 's' || note.kind == 'w') answer(run->id, note.kind, NULL, 0);
  if (note.kind == 'z' && run->network >= 0) {
    if (note.is_unused) give_network(run->network);
    else close(run->network);
    run->network = -1;
  }
  if (note.kind != 'h') return;
  if (run->is_alone && run->network < 0) run->network = open_network(run->keeper);
  /* The kernel translates the sender's pid into our pid namespace (unix(7)). */
  struct cmsghdr *header = CMSG_FIRSTHDR(&message);
  struct ucred sender = {0};
  if (header != NULL && header->cmsg_type == SCM_CREDENTIALS) memcpy(&sender, CMSG_DATA(header), sizeof sender);
  answer(run->id, 'h', &sender.pid, sizeof sender.pid);
  if (run->is_killed) stop(run);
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
    end_source(source);
    return conclude(run);
  }
  uint64_t kept = (uint64_t)length < run->left[stream] ? (uint64_t)length : run->left[stream];
  run->left[stream] -= kept;
  if (kept > 0) answer(run->id, stream == 0 ? 'o' : 'e', buffer, kept);
  if (kept == (uint64_t)length || run->drainers[stream] != 0) return;
  run->ending.truncated |= (uint8_t)(1 << stream);
  run->drainers[stream] = drain(source->fd);
  /* If the fork failed, the event loop keeps reading the stream. */
  if (run->drainers[stream] > 0) end_source(source);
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

static int read_order(struct order *order, char *frame, char *end) {
  *order = (struct order){
      .arguments = items_of('a', frame, end),
      .environment = items_of('e', frame, end),
      .view = items_of('v', frame, end),
      .entries = items_of('E', frame, end),
      .stage = -1,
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
  if (shared != NULL) order->shared = atoi(shared);
  uint32_t length = 0;
  char *filter = next_item('f', &frame, end, &length);
  if (filter != NULL) order->filter = (struct sock_fprog){(unsigned short)(length / sizeof(struct sock_filter)), (struct sock_filter *)(void *)filter};
  if (order->file != NULL && order->name == NULL) return 0;
  return order->view != NULL && order->entries != NULL && order->arguments[0] != NULL && order->directory != NULL;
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

int give(int fd, const char *user) {
  if (user == NULL) return 0;
  char *rest;
  uid_t uid = (uid_t)strtoul(user, &rest, 10);
  return fchown(fd, uid, (gid_t)strtoul(rest + 1, NULL, 10));
}

/*
 * Runs in the new init process. Moves each of `descriptors` to the number that is its index (standard streams, control
 * socket, request or counts file, resident pipes), puts the namespaces after them, and closes the rest.
 */
static _Noreturn void begin_keeper(struct order *order, int *descriptors, int flags, uid_t uid, gid_t gid) {
  int last = descriptors[RESPONSES] >= 0 ? RESPONSES : descriptors[REQUEST] >= 0 ? REQUEST : CHANNEL;
  /* Move descriptors to high numbers first, so that dup2 overwrites none that is still needed. */
  int *const namespaces[] = {&order->stage, &order->network};
  for (int i = 0; i < 2; i++)
    if (*namespaces[i] >= 0) *namespaces[i] = fcntl(*namespaces[i], F_DUPFD, OUT_OF_THE_WAY);
  for (int fd = 0; fd <= last; fd++)
    if (descriptors[fd] >= 0 && descriptors[fd] <= last) descriptors[fd] = fcntl(descriptors[fd], F_DUPFD, OUT_OF_THE_WAY);
  for (int fd = 0; fd <= last; fd++) {
    if (descriptors[fd] >= 0) dup2(descriptors[fd], fd);
    else close(fd);
  }
  for (int i = 0; i < 2; i++)
    if (*namespaces[i] >= 0) *namespaces[i] = dup2(*namespaces[i], ++last);
  syscall(SYS_close_range, last + 1, ~0U, 0);
  fcntl(CHANNEL, F_SETFD, FD_CLOEXEC);
  keep(order, flags, uid, gid);
}

static void close_all(const int *descriptors, int count) {
  for (int i = 0; i < count; i++)
    if (descriptors[i] >= 0) close(descriptors[i]);
}

/* Creates an anonymous in-memory file. */
static int make_file(void) { return memfd_create("input", MFD_CLOEXEC); }

/* Writes without moving the shared file offset, so that the program reads from the start. */
static void fill(int fd, const char *from, const char *end) {
  for (off_t at = 0; fd >= 0 && from + at < end;) {
    ssize_t written = pwrite(fd, from + at, (size_t)(end - from) - (size_t)at, at);
    if (written < 0) break;
    at += written;
  }
}

static void start(uint32_t id, char *frame, char *end) {
  static struct order order;
  int channel[2] = {-1, -1}, pipes[2][2] = {{-1, -1}, {-1, -1}}, yes = 1, nothing = -1, request = -1, is_alone = 0;
  int calls[2] = {-1, -1}, responses[2] = {-1, -1};
  struct run *run = calloc(1, sizeof *run);
  pid_t keeper = -1;
  order.network = -1;
  errno = EINVAL;
  int is_ready = run != NULL && read_order(&order, frame, end);
  if (is_ready && order.is_warm != NULL) is_ready = (input = make_file()) >= 0 && (request = make_file()) >= 0;
  if (is_ready && order.is_resident != NULL) is_ready = pipe2(calls, O_CLOEXEC) == 0 && pipe2(responses, O_CLOEXEC) == 0;
  if (is_ready && order.counts != NULL)
    is_ready = (request = open(order.counts, O_WRONLY | O_APPEND | O_CREAT | O_EXCL | O_CLOEXEC, 0600)) >= 0;
  is_ready = is_ready && (input >= 0 || (nothing = open("/dev/null", O_RDWR | O_CLOEXEC)) >= 0) &&
                 socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, channel) == 0 && pipe2(pipes[0], O_CLOEXEC) == 0 &&
                 pipe2(pipes[1], O_CLOEXEC) == 0 && setsockopt(channel[0], SOL_SOCKET, SO_PASSCRED, &yes, sizeof yes) == 0;
  if (is_ready) {
    /* The program must own these to reopen them by name, as in /dev/stdout. */
    if (input >= 0) give(input, order.user);
    if (order.is_warm != NULL) give(request, order.user);
    for (int i = 0; i < 2; i++) give(pipes[i][1], order.user);
    int flags = namespaces_of(order.view);
    /* A process in a new user namespace cannot enter namespaces that were created outside it. */
    if (!(flags & CLONE_NEWUSER)) {
      if ((flags & CLONE_NEWNS) && order.shared > 0) order.stage = stage_for(&order);
      if (order.stage >= 0) flags &= ~CLONE_NEWNS;
      is_alone = (flags & CLONE_NEWNET) != 0;
      if (is_alone) order.network = take_network();
      if (order.network >= 0) flags &= ~CLONE_NEWNET;
    }
    uid_t uid = geteuid();
    gid_t gid = getegid();
    keeper = (pid_t)syscall(SYS_clone, flags | SIGCHLD, NULL, NULL, NULL, NULL);
    if (keeper == 0) begin_keeper(&order, (int[]){input >= 0 ? input : nothing, pipes[0][1], pipes[1][1], channel[1], request, calls[0], responses[1]}, flags, uid, gid);
  }
  int failure = errno;
  int is_warm = keeper > 0 && order.is_warm != NULL, own_input = input;
  close_all((int[]){is_warm ? -1 : input, is_warm ? -1 : request, nothing, channel[1], pipes[0][1], pipes[1][1], calls[0], responses[1]}, 8);
  input = -1;
  if (keeper < 0) {
    close_all((int[]){channel[0], pipes[0][0], pipes[1][0], order.network, calls[1], responses[0]}, 6);
    free(run);
    return refuse_start(id, FORK, failure);
  }
  char *limit = item_of('o', frame, end);
  uint64_t kept = limit == NULL ? 0 : strtoull(limit, NULL, 10);
  /* Until init reports otherwise, assume that the program was killed and may have left processes behind. */
  *run = (struct run){
      .next = runs,
      .id = id,
      .keeper = keeper,
      .input = is_warm ? own_input : -1,
      .request = is_warm ? request : -1,
      .is_alone = is_alone,
      .network = order.network,
      .folder = order.is_removed == NULL ? NULL : strdup(order.directory),
      .notes = {run, channel[0]},
      .output = {{run, pipes[0][0]}, {run, pipes[1][0]}},
      .left = {kept, kept},
      .ending = {.status = 128 + SIGKILL, .signal = SIGKILL},
  };
  runs = run;
  watch(&run->notes);
  if (order.is_resident != NULL) {
    /*
     * Node cannot receive descriptors, so it opens these through /proc. They stay open until its `c` frame, even if
     * the program ends first, so that their numbers are not reused for another program.
     */
    int32_t ends[] = {getpid(), calls[1], responses[0], pipes[0][0], pipes[1][0]};
    run->output[0].fd = run->output[1].fd = -1;
    return answer(id, 'p', ends, sizeof ends);
  }
  watch(&run->output[0]);
  watch(&run->output[1]);
}

/* Reads exactly `length` bytes from the daemon. Returns false at the end of the stream. */
static int read_all(void *buffer, size_t length) {
  for (size_t done = 0; done < length;) {
    ssize_t count = read(CHANNEL, (char *)buffer + done, length - done);
    if (count < 0 && errno == EINTR) continue;
    if (count <= 0) return 0;
    done += (size_t)count;
  }
  return 1;
}

/* Releases a held program, or resumes a warm one whose input and request have been written. */
static void go(struct run *run) {
  if (run->request < 0) {
    if (run->notes.fd >= 0) (void)!send(run->notes.fd, "g", 1, MSG_NOSIGNAL);
    return;
  }
  close_all((int[]){run->input, run->request}, 2);
  run->input = run->request = -1;
  if (run->notes.fd >= 0) kill(run->keeper, ORDER_TO_GO);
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

static void read_request(void) {
  uint32_t length, id;
  if (!read_all(&length, sizeof length) || length < 5 || length > MAX_FRAME) leave();
  /* Unmapped right after use, because each new process briefly shares this process's memory. */
  char *frame = mmap(NULL, length, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (frame == MAP_FAILED || !read_all(frame, length)) leave();
  memcpy(&id, frame, sizeof id);
  char *body = frame + 5, *end = frame + length;
  switch (frame[4]) {
  case 'i':
    if (input >= 0) close(input);
    fill(input = make_file(), body, end);
    break;
  case 's': start(id, body, end); break;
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
      if (frame[4] == 'k') stop(run);
      else if (frame[4] == 't') terminate(run);
      else if (frame[4] == 'p') fill(run->input, body, end);
      else if (frame[4] == 'r') fill(run->request, body, end);
      else go(run);
    }
  }
  munmap(frame, length);
}

/*
 * Frees finished runs. Call it only between batches of epoll events, which may still point to such a run. An init
 * process exits slowly, because the kernel first tears down its namespaces, so this does not wait for it. Returns
 * whether any is still exiting.
 */
static int forget_those_over(void) {
  int are_ending = 0;
  for (struct run **link = &runs; *link != NULL;) {
    struct run *run = *link;
    int is_ending = run->is_over && waitpid(run->keeper, NULL, WNOHANG) == 0;
    are_ending |= is_ending;
    if (run->is_over && !is_ending) {
      *link = run->next;
      close_all((int[]){run->input, run->request, run->network}, 3);
      free(run->folder);
      free(run);
    } else link = &run->next;
  }
  return are_ending;
}

int main(void) {
  struct stat channel;
  if (fstat(CHANNEL, &channel) < 0 || !S_ISSOCK(channel.st_mode)) {
    fputs("This starts programs for fsched, which starts it: see fsched start --help.\n", stderr);
    return 2;
  }
  fcntl(CHANNEL, F_SETFD, FD_CLOEXEC);
  prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0);
  for (size_t i = 0; i < sizeof IGNORED / sizeof *IGNORED; i++) signal(IGNORED[i], SIG_IGN);
  sigset_t orders;
  sigemptyset(&orders);
  sigaddset(&orders, ORDER_TO_END);
  sigaddset(&orders, ORDER_TO_GO);
  sigaddset(&orders, ORDER_TO_TERMINATE);
  sigprocmask(SIG_BLOCK, &orders, NULL);
  events = epoll_create1(EPOLL_CLOEXEC);
  struct source daemon = {NULL, CHANNEL};
  watch(&daemon);
  const uint32_t version = VERSION;
  answer(0, 'v', &version, sizeof version);
  for (int are_ending = 0;;) {
    struct epoll_event ready[64];
    int count = epoll_wait(events, ready, 64, are_ending ? LOOK_AGAIN_MS : end_of_stage_ms());
    for (int i = 0; i < count; i++) {
      struct source *source = ready[i].data.ptr;
      struct run *run = source->run;
      if (run == NULL) read_request();
      else if (source->fd < 0) continue;
      else if (source == &run->notes) read_note(run);
      else read_output(run, source == &run->output[1]);
    }
    are_ending = forget_those_over();
  }
}
