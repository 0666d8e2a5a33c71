/*
 * `launcher --freeze INIT PROGRAM...` stops every thread of these programs and their descendants, prints a line, and
 * holds them until its standard input ends. INIT is the program's init process.
 *
 * It uses ptrace(2), as CRIU does, and not SIGSTOP or the cgroup freezer. The daemon uses those two for idle and paused
 * programs, and would end them with the next call. A traced thread has left its system call, no signal resumes it, its
 * parent is not told, and the kernel releases it however this process ends.
 */
#include "launcher.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ptrace.h>
#include <sys/wait.h>
#include <unistd.h>

/* A thread stops only after a write to a slow disk, and the others wait meanwhile. */
#define STOP_SECONDS 5
#define MAX_PID (1 << 22)

static unsigned char is_seen[MAX_PID];
/* Whether the current walk has met a new thread, which may have started another or have left orphans. */
static int has_found;

static _Noreturn void fail_at(pid_t thread) {
  fprintf(stderr, "ptrace of thread %d: %s\n", thread, strerror(errno));
  exit(1);
}

static int has_exited(pid_t thread) {
  char path[64], text[256];
  snprintf(path, sizeof path, "/proc/%d/stat", thread);
  const char *name_end = read_text(path, text, sizeof text) ? strrchr(text, ')') : NULL;
  return name_end == NULL || name_end[2] == 'Z' || name_end[2] == 'X';
}

static void stop_thread(pid_t thread) {
  if (thread <= 0 || thread >= MAX_PID || is_seen[thread]) return;
  is_seen[thread] = has_found = 1;
  if (ptrace(PTRACE_SEIZE, thread, 0, 0) < 0) {
    int cause = errno;
    if (has_exited(thread)) return;
    errno = cause;
    fail_at(thread);
  }
  ptrace(PTRACE_INTERRUPT, thread, 0, 0);
  /* The thread may stop for a signal instead. It gets that signal later only if the event stays unconsumed. */
  siginfo_t event;
  if (waitid(P_PID, (id_t)thread, &event, WSTOPPED | WEXITED | WNOWAIT | __WALL) < 0) fail_at(thread);
}

static void stop_process(pid_t process);

/* Children are listed in the order of their arrival. Those before `first`, unless that is 0, are left alone. */
static void stop_children(pid_t process, pid_t thread, pid_t first) {
  char path[64];
  snprintf(path, sizeof path, "/proc/%d/task/%d/children", process, thread);
  FILE *list = fopen(path, "re");
  if (list == NULL && errno != ENOENT) fail_at(thread);
  for (pid_t child; list != NULL && fscanf(list, "%d", &child) == 1;) {
    if (child == first) first = 0;
    if (first == 0) stop_process(child);
  }
  if (list != NULL) fclose(list);
  if (first != 0) errno = ESRCH, fail_at(first);
}

/* A parent stops before its children, because it cannot stop while it waits in vfork(2). */
static void stop_process(pid_t process) {
  char path[64];
  snprintf(path, sizeof path, "/proc/%d/task", process);
  DIR *threads = opendir(path);
  if (threads == NULL && errno != ENOENT && errno != ESRCH) fail_at(process);
  has_found |= threads == NULL;
  if (threads == NULL) return;
  for (struct dirent *entry; (entry = readdir(threads)) != NULL;) stop_thread(atoi(entry->d_name));
  rewinddir(threads);
  for (struct dirent *entry; (entry = readdir(threads)) != NULL;)
    if (entry->d_name[0] != '.') stop_children(process, atoi(entry->d_name), 0);
  closedir(threads);
}

int freeze_programs(int count, char **pids) {
  alarm(STOP_SECONDS);
  do {
    has_found = 0;
    /* Init adopts orphans. Its only child before the program is the port supervisor, which is ours. */
    for (int i = 0; i + 1 < count; i += 2) stop_children(atoi(pids[i]), atoi(pids[i]), atoi(pids[i + 1]));
  } while (has_found);
  alarm(0);
  char byte;
  if (write(STDOUT_FILENO, "\n", 1) < 0) return 1;
  while (read(STDIN_FILENO, &byte, 1) > 0) {
  }
  return 0;
}
