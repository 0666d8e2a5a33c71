/*
 * Follows each started run to its end: forwards the run's reports and output, sends signals to the run, and frees its
 * resources.
 */
#include "runs.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

struct run *runs;

void kill_run(struct run *run) {
  run->is_killed = 1;
  if (run->reports.fd < 0) return;
  kill(run->init, KILL_SIGNAL);
  (void)!send(run->reports.fd, "k", 1, MSG_NOSIGNAL);
}

void terminate_run(const struct run *run) {
  if (run->reports.fd >= 0) kill(run->init, TERMINATE_SIGNAL);
}

/*
 * Lets a program that waits before its exec proceed, or resumes a pre-started (warm) program whose input and request
 * have been written.
 */
void resume_run(struct run *run) {
  if (run->request < 0) {
    if (run->reports.fd >= 0) (void)!send(run->reports.fd, "g", 1, MSG_NOSIGNAL);
    return;
  }
  close_all((int[]){run->input, run->request}, 2);
  run->input = run->request = -1;
  if (run->reports.fd >= 0) kill(run->init, RESUME_SIGNAL);
}

/* Sends the run's result, once init's reports and both output streams have ended. */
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
  if (run->directory == NULL) run->exit_info.is_removed = 0;
  else if (run->exit_info.is_removed) run->exit_info.is_removed = rmdir(run->directory) == 0;
  if (run->start_failure.kind != 0)
    send_start_failure(run->id, (enum step)run->start_failure.step, run->start_failure.code, run->failed_path);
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

void read_report(struct run *run) {
  struct report report = {0};
  union {
    char bytes[CMSG_SPACE(sizeof(struct ucred))];
    struct cmsghdr aligned;
  } control;
  char path[PATH_MAX];
  struct iovec parts[2] = {{&report, sizeof report}, {path, sizeof path}};
  struct msghdr message = {
      .msg_iov = parts, .msg_iovlen = 2, .msg_control = &control, .msg_controllen = sizeof control};
  ssize_t length = recvmsg(run->reports.fd, &message, MSG_CMSG_CLOEXEC);
  /* ECONNRESET means that init exited with unread input. The reports that init sent can still be read. */
  if (length < 0 && (errno == EINTR || errno == ECONNRESET)) return;
  if (length <= 0) {
    /*
     * Keep the socket open until the result is sent. Init exits when the socket closes, and its exit could delay the
     * result.
     */
    int held = fcntl(run->reports.fd, F_DUPFD_CLOEXEC, 0);
    close_source(&run->reports);
    finish_run(run);
    return close_all(&held, 1);
  }
  if (report.kind == 'x') {
    run->start_failure = report;
    free(run->failed_path);
    run->failed_path = (size_t)length > sizeof report ? strndup(path, (size_t)length - sizeof report) : NULL;
  }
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

void read_output(struct run *run, int stream) {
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
 * Frees finished runs, and returns whether any init process is still exiting. Call this only between batches of epoll
 * events, because an event may still point to a finished run. This does not wait for init processes, which exit slowly
 * because the kernel first tears down their namespaces.
 */
int free_finished_runs(void) {
  int any_exiting = 0;
  for (struct run **link = &runs; *link != NULL;) {
    struct run *run = *link;
    int is_exiting = run->is_finished && waitpid(run->init, NULL, WNOHANG) == 0;
    any_exiting |= is_exiting;
    if (run->is_finished && !is_exiting) {
      *link = run->next;
      close_all((int[]){run->input, run->request, run->network}, 3);
      free(run->directory);
      free(run->failed_path);
      free(run);
    } else link = &run->next;
  }
  return any_exiting;
}
