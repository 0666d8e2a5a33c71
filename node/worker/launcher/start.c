/* Starts a run: creates its descriptors and namespaces, and forks its init process. */
#include "runs.h"

#include <fcntl.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#define FIRST_SPARE_FD 16

/* The standard input of the next program to start, or -1 for /dev/null. */
static int input = -1;

static int namespaces_of(char *const *view) {
  static const struct {
    const char *option;
    int flag;
  } NAMESPACE_OPTIONS[] = {
      {"--unshare-pid", CLONE_NEWPID}, {"--unshare-ipc", CLONE_NEWIPC},   {"--unshare-uts", CLONE_NEWUTS},
      {"--unshare-net", CLONE_NEWNET}, {"--unshare-user", CLONE_NEWUSER},
  };
  int flags = *view == NULL ? 0 : CLONE_NEWNS;
  for (size_t i = 0; i < sizeof NAMESPACE_OPTIONS / sizeof *NAMESPACE_OPTIONS; i++)
    if (has_word(view, NAMESPACE_OPTIONS[i].option)) flags |= NAMESPACE_OPTIONS[i].flag;
  return flags;
}

/*
 * Runs in the new init process. Moves `descriptors[i]` to descriptor number i (standard streams, control socket,
 * request or counts file, resident pipes). The namespace descriptors get the next numbers, and all other descriptors
 * are closed.
 */
static _Noreturn void start_init(struct spec *spec, int *descriptors, int flags, uid_t uid, gid_t gid) {
  int last = descriptors[RESPONSES_FD] >= 0 ? RESPONSES_FD : descriptors[REQUEST_FD] >= 0 ? REQUEST_FD : CHANNEL_FD;
  /* Move descriptors to high numbers first, so that dup2 does not overwrite a descriptor that is still needed. */
  int *const namespaces[] = {&spec->template, &spec->network};
  for (int i = 0; i < 2; i++)
    if (*namespaces[i] >= 0) *namespaces[i] = fcntl(*namespaces[i], F_DUPFD, FIRST_SPARE_FD);
  for (int fd = 0; fd <= last; fd++)
    if (descriptors[fd] >= 0 && descriptors[fd] <= last)
      descriptors[fd] = fcntl(descriptors[fd], F_DUPFD, FIRST_SPARE_FD);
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

void close_all(const int *descriptors, int count) {
  for (int i = 0; i < count; i++)
    if (descriptors[i] >= 0) close(descriptors[i]);
}

/* Creates an anonymous in-memory file. */
static int create_memory_file(void) { return memfd_create("input", MFD_CLOEXEC); }

/* Writes without moving the shared file offset, so that the program reads from the start. */
void write_from_start(int fd, const char *from, const char *end) {
  for (off_t at = 0; fd >= 0 && from + at < end;) {
    ssize_t written = pwrite(fd, from + at, (size_t)(end - from) - (size_t)at, at);
    if (written < 0) break;
    at += written;
  }
}

/* Handles an `i` frame, which precedes the `s` frame of a program that has standard input. */
void set_input(const char *body, const char *end) {
  if (input >= 0) close(input);
  write_from_start(input = create_memory_file(), body, end);
}

void start_run(uint32_t id, char *frame, char *end) {
  static struct spec spec;
  int channel[2] = {-1, -1}, pipes[2][2] = {{-1, -1}, {-1, -1}}, yes = 1, dev_null = -1, request = -1,
      has_private_network = 0;
  int calls[2] = {-1, -1}, responses[2] = {-1, -1};
  struct run *run = calloc(1, sizeof *run);
  pid_t init = -1;
  spec.network = -1;
  errno = EINVAL;
  int is_ready = run != NULL && parse_spec(&spec, frame, end);
  if (is_ready && spec.is_warm != NULL)
    is_ready = (input = create_memory_file()) >= 0 && (request = create_memory_file()) >= 0;
  if (is_ready && spec.is_resident != NULL)
    is_ready = pipe2(calls, O_CLOEXEC) == 0 && pipe2(responses, O_CLOEXEC) == 0;
  if (is_ready && spec.counts != NULL)
    is_ready = (request = open(spec.counts, O_WRONLY | O_APPEND | O_CREAT | O_EXCL | O_CLOEXEC, 0600)) >= 0;
  is_ready = is_ready && (input >= 0 || (dev_null = open("/dev/null", O_RDWR | O_CLOEXEC)) >= 0) &&
             socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, channel) == 0 && pipe2(pipes[0], O_CLOEXEC) == 0 &&
             pipe2(pipes[1], O_CLOEXEC) == 0 && setsockopt(channel[0], SOL_SOCKET, SO_PASSCRED, &yes, sizeof yes) == 0;
  if (is_ready) {
    /* The program must own these files and pipes to reopen them by name, for example as /dev/stdout. */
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
    if (init == 0)
      start_init(&spec,
                 (int[]){input >= 0 ? input : dev_null, pipes[0][1], pipes[1][1], channel[1], request, calls[0],
                         responses[1]},
                 flags, uid, gid);
  }
  int failure = errno;
  int is_warm = init > 0 && spec.is_warm != NULL, own_input = input;
  close_all((int[]){is_warm ? -1 : input, is_warm ? -1 : request, dev_null, channel[1], pipes[0][1], pipes[1][1],
                    calls[0], responses[1]},
            8);
  input = -1;
  if (init < 0) {
    close_all((int[]){channel[0], pipes[0][0], pipes[1][0], spec.network, calls[1], responses[0]}, 6);
    free(run);
    return send_start_failure(id, FORK, failure, NULL);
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
     * Node cannot receive descriptors, so the daemon opens these pipes through /proc. The pipes stay open until the
     * daemon's `c` frame, even if the program ends first, so that their numbers are not reused for another program.
     */
    int32_t ends[] = {getpid(), calls[1], responses[0], pipes[0][0], pipes[1][0]};
    run->output[0].fd = run->output[1].fd = -1;
    return send_frame(id, 'p', ends, sizeof ends);
  }
  watch(&run->output[0]);
  watch(&run->output[1]);
}
