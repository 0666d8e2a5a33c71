/* The init process of one run, which is a fork of the launcher, and its child up to the exec of the program. */
#include "launcher.h"

#include <fcntl.h>
#include <linux/capability.h>
#include <linux/seccomp.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

/* Init and its child share these variables until the exec. */
enum step step;
static int64_t started_ns;
static int is_refused;
static volatile pid_t program;
static volatile sig_atomic_t is_killed;
/* True while a warm program is stopped and waits for its request. */
static volatile sig_atomic_t is_waiting;
static int has_namespace;

void tell(struct note note) { (void)!send(CHANNEL, &note, sizeof note, MSG_NOSIGNAL); }

_Noreturn void refuse(void) {
  is_refused = 1;
  tell((struct note){.kind = 'x', .step = (char)step, .code = errno});
  _exit(1);
}

int64_t now_ns(void) {
  struct timespec t;
  clock_gettime(CLOCK_MONOTONIC, &t);
  return t.tv_sec * 1000000000LL + t.tv_nsec;
}

int read_text(const char *path, char *text, size_t size) {
  int fd = open(path, O_RDONLY | O_CLOEXEC);
  if (fd < 0) return 0;
  ssize_t length = read(fd, text, size - 1);
  close(fd);
  if (length < 0) return 0;
  text[length] = 0;
  return 1;
}

static int64_t time_ns(struct timeval t) { return t.tv_sec * 1000000000LL + t.tv_usec * 1000LL; }

static void set_limits(char *text) {
  static const struct {
    const char *name;
    int resource;
  } LIMITS_BY_NAME[] = {{"core", RLIMIT_CORE}, {"fsize", RLIMIT_FSIZE}, {"nofile", RLIMIT_NOFILE}, {"nproc", RLIMIT_NPROC},
                        {"nice", RLIMIT_NICE}, {"rtprio", RLIMIT_RTPRIO}};
  for (char *rest = text, *item; (item = strsep(&rest, ",")) != NULL;) {
    char *value = strchr(item, '=');
    if (value == NULL) continue;
    *value++ = 0;
    for (size_t i = 0; i < sizeof LIMITS_BY_NAME / sizeof *LIMITS_BY_NAME; i++) {
      if (strcmp(item, LIMITS_BY_NAME[i].name) != 0) continue;
      rlim_t limit = strtoull(value, NULL, 10);
      struct rlimit both = {limit, limit};
      MUST(setrlimit(LIMITS_BY_NAME[i].resource, &both));
    }
  }
}

static void pin(char *text) {
  static cpu_set_t cpus[16]; /* enough for 16,384 CPUs */
  size_t size = sizeof cpus;
  CPU_ZERO_S(size, cpus);
  for (char *rest = text, *item; (item = strsep(&rest, ",")) != NULL;) CPU_SET_S(strtoul(item, NULL, 10), size, cpus);
  MUST(sched_setaffinity(0, size, cpus));
}

/* Uses raw system calls: the C library's wrappers would try to synchronize other threads, and there are none. */
static void become(const char *user, int drops) {
  if (drops) {
    for (unsigned long capability = 0; prctl(PR_CAPBSET_DROP, capability, 0, 0, 0) == 0;) capability++;
  }
  if (user != NULL) {
    char *end;
    uid_t uid = (uid_t)strtoul(user, &end, 10);
    gid_t gid = (gid_t)strtoul(end + 1, NULL, 10);
    MUST(syscall(SYS_setgroups, 0, NULL));
    MUST(syscall(SYS_setresgid, gid, gid, gid));
    MUST(syscall(SYS_setresuid, uid, uid, uid));
  }
  if (drops) {
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct none[2] = {{0}};
    MUST(syscall(SYS_capset, &header, none));
  }
}

static int group_fd = -1;

/* Runs in the child and ends in the exec. Until then it shares the memory of init, which is suspended (vfork(2)). */
static int start_program(void *argument) {
  struct order *order = argument;
  for (size_t i = 0; i < sizeof IGNORED / sizeof *IGNORED; i++) signal(IGNORED[i], SIG_DFL);
  setsid();
  step = GROUP;
  if (group_fd >= 0) MUST(write(group_fd, "0", 1));
  /*
   * Unshare only after joining: with the nsdelegate mount option, a process cannot join a cgroup outside its cgroup
   * namespace.
   */
  if (has_word(order->view, "--unshare-cgroup-try")) (void)unshare(CLONE_NEWCGROUP);
  step = CPUS;
  if (order->cpus != NULL) pin(order->cpus);
  step = LIMITS;
  if (order->limits != NULL) set_limits(order->limits);
  step = USER;
  become(order->user, order->user != NULL || has_word(order->view, "--cap-drop") || has_word(order->view, "--unshare-user"));
  MUST(prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0));
  MUST(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0));
  MUST(chdir(order->cwd != NULL ? order->cwd : order->directory));
  if (order->filter.len > 0) MUST(prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &order->filter, 0, 0));
  tell((struct note){.kind = 'h'});
  step = KILLED;
  char go;
  if (order->is_held != NULL && (recv(CHANNEL, &go, 1, 0) != 1 || go != 'g')) refuse();
  step = EXEC;
  started_ns = now_ns();
  execve(order->arguments[0], order->arguments, order->environment);
  refuse();
}

static void on_order(int number) {
  (void)number;
  is_killed = 1;
  if (program > 0) kill(has_namespace ? -1 : -program, SIGKILL);
}

static void on_terminate(int number) {
  (void)number;
  int saved = errno;
  if (program > 0) kill(has_namespace ? -1 : -program, SIGTERM);
  errno = saved;
}

/* Resumes a warm program. Its execution time starts now and excludes the warm-up. */
static void on_go(int number) {
  (void)number;
  if (!is_waiting) return;
  is_waiting = 0;
  started_ns = now_ns();
  kill(program, SIGCONT);
}

static void on_alarm(int number) { (void)number; }

/* Kills the current children of this process. Returns false if they cannot be listed. */
static int kill_children(void) {
  static char text[65536];
  if (!read_text("/proc/thread-self/children", text, sizeof text)) return 0;
  for (char *rest = text, *item; (item = strsep(&rest, " ")) != NULL;) {
    pid_t child = atoi(item);
    if (child > 1) kill(child, SIGKILL);
  }
  return 1;
}

/*
 * Kills all descendants and returns whether none is left. Orphans are reparented to this process, so a later round of
 * the loop kills them.
 */
static int end_everything(void) {
  int64_t deadline = now_ns() + GIVE_UP_SECONDS * 1000000000LL;
  alarm(GIVE_UP_SECONDS);
  for (;;) {
    if (has_namespace) kill(-1, SIGKILL);
    else if (!kill_children()) return 0;
    pid_t ended = waitpid(-1, NULL, has_namespace ? 0 : WNOHANG);
    if (ended < 0 && errno == ECHILD) return 1;
    if (now_ns() > deadline) return 0;
    if (ended == 0) usleep(100);
  }
}

_Noreturn void keep(struct order *order, int namespaces, uid_t uid, gid_t gid) {
  prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0);
  has_namespace = (namespaces & CLONE_NEWPID) != 0;
  if (!has_namespace) prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0);
  sigaction(ORDER_TO_END, &(struct sigaction){.sa_handler = on_order}, NULL);
  sigaction(SIGALRM, &(struct sigaction){.sa_handler = on_alarm}, NULL);
  sigaction(ORDER_TO_GO, &(struct sigaction){.sa_handler = on_go}, NULL);
  sigaction(ORDER_TO_TERMINATE, &(struct sigaction){.sa_handler = on_terminate}, NULL);
  sigset_t orders;
  sigemptyset(&orders);
  sigaddset(&orders, ORDER_TO_END);
  sigaddset(&orders, ORDER_TO_GO);
  sigaddset(&orders, ORDER_TO_TERMINATE);
  sigprocmask(SIG_UNBLOCK, &orders, NULL);
  step = GROUP;
  if (order->group != NULL) MUST(group_fd = open(order->group, O_WRONLY | O_CLOEXEC));
  step = NAMESPACES;
  if (namespaces & CLONE_NEWUSER) map_user(uid, gid);
  /* Open the run directory before the mounts change. The descriptor is used to empty it at the end. */
  step = FOLDER;
  int folder = open(order->directory, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
  if (order->file != NULL) furnish(order, folder);
  isolate(order, namespaces);
  /* Init may have the same uid as the program, which must not be able to read its memory. */
  prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
  static char stack[65536] __attribute__((aligned(16)));
  step = FORK;
  MUST(program = clone(start_program, stack + sizeof stack, CLONE_VM | CLONE_VFORK | SIGCHLD, order));
  if (is_refused) _exit(1);
  if (is_killed) on_order(ORDER_TO_END);
  tell((struct note){.kind = 's'});
  for (int fd = 0; fd < CHANNEL; fd++) close(fd);
  struct note note = {.kind = 'z'};
  /* `before` is the resource usage of a warm program at the end of its warm-up. */
  struct rusage use = {0}, before = {0};
  int is_warming = order->is_warm != NULL;
  for (;;) {
    pid_t changed = wait4(-1, &note.code, is_warming ? WUNTRACED : 0, &use);
    if (changed < 0 && errno != EINTR) break;
    if (changed != program) continue;
    if (!WIFSTOPPED(note.code)) break;
    is_warming = 0;
    before = use;
    is_waiting = 1;
    tell((struct note){.kind = 'w'});
  }
  note.started_ns = started_ns;
  note.ended_ns = now_ns();
  note.user_ns = time_ns(use.ru_utime) - time_ns(before.ru_utime);
  note.system_ns = time_ns(use.ru_stime) - time_ns(before.ru_stime);
  note.minor_faults = use.ru_minflt - before.ru_minflt;
  note.peak_bytes = use.ru_maxrss * 1024LL;
  note.is_contained = (char)end_everything();
  if (note.is_contained && order->is_removed != NULL) detach_scratch(order, namespaces);
  note.is_emptied = (char)(note.is_contained && order->is_removed != NULL && empty_folder(folder));
  note.is_unused = (char)(note.is_contained && is_network_unused());
  tell(note);
  _exit(0);
}
