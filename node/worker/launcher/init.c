/*
 * The init process of one run, which is a fork of the launcher. Also contains the code that init's child runs before
 * it execs the program.
 */
#include "launcher.h"

#include "dialer.h"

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

#define KILL_POLL_MS 100

/* The run's init process and its child share these variables until the child calls exec. */
enum step step;
static int64_t started_ns;
static int has_failed;
static volatile pid_t program;
static volatile sig_atomic_t is_killed;
/* True while a pre-started (warm) program is suspended and waits for its request. */
static volatile sig_atomic_t is_waiting;
static int has_namespace;

void send_report(struct report report) { (void)!send(CHANNEL_FD, &report, sizeof report, MSG_NOSIGNAL); }

_Noreturn void fail_start_at(const char *path) {
  has_failed = 1;
  struct report report = {.kind = 'x', .step = (char)step, .code = errno};
  struct iovec parts[2] = {{&report, sizeof report}, {(void *)path, strlen(path)}};
  (void)!sendmsg(CHANNEL_FD, &(struct msghdr){.msg_iov = parts, .msg_iovlen = 2}, MSG_NOSIGNAL);
  _exit(1);
}

_Noreturn void fail_start(void) { fail_start_at(""); }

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
  } LIMITS_BY_NAME[] = {{"core", RLIMIT_CORE},   {"fsize", RLIMIT_FSIZE}, {"nofile", RLIMIT_NOFILE},
                        {"nproc", RLIMIT_NPROC}, {"nice", RLIMIT_NICE},   {"rtprio", RLIMIT_RTPRIO}};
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

void parse_user(const char *user, uid_t *uid, gid_t *gid) {
  char *end;
  *uid = (uid_t)strtoul(user, &end, 10);
  *gid = (gid_t)strtoul(end + 1, NULL, 10);
}

/*
 * Uses raw system calls: the C library's wrappers would try to synchronize other threads, and this process has no
 * other threads.
 */
void become(const char *user) {
  if (user == NULL) return;
  uid_t uid;
  gid_t gid;
  parse_user(user, &uid, &gid);
  MUST(syscall(SYS_setgroups, 0, NULL));
  MUST(syscall(SYS_setresgid, gid, gid, gid));
  MUST(syscall(SYS_setresuid, uid, uid, uid));
}

uint64_t keep_capabilities(uint64_t mask) {
  struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
  struct __user_cap_data_struct sets[2];
  MUST(syscall(SYS_capget, &header, sets));
  for (int i = 0; i < 2; i++) {
    uint32_t kept = sets[i].permitted & (uint32_t)(mask >> 32 * i);
    sets[i] = (struct __user_cap_data_struct){.effective = kept, .permitted = kept};
  }
  MUST(syscall(SYS_capset, &header, sets));
  return (uint64_t)sets[1].permitted << 32 | sets[0].permitted;
}

static void drop_privileges(const char *user, int drops_capabilities) {
  if (drops_capabilities) {
    for (unsigned long capability = 0; prctl(PR_CAPBSET_DROP, capability, 0, 0, 0) == 0;) capability++;
  }
  become(user);
  if (drops_capabilities) keep_capabilities(0);
}

/* A user namespace for `drop_to_owner`, or -1 if the sandbox has one already. */
static int owner_namespace = -1;

/*
 * Like `drop_privileges`, but the program keeps CAP_DAC_OVERRIDE in a user namespace that maps only its own ids. There
 * the capability applies only to files that the program owns (user_namespaces(7)), whose modes it could change anyway.
 */
static void drop_to_owner(const char *user) {
  if (owner_namespace >= 0) MUST(setns(owner_namespace, CLONE_NEWUSER));
  for (unsigned long capability = 0; prctl(PR_CAPBSET_READ, capability, 0, 0, 0) >= 0; capability++)
    if (capability != CAP_DAC_OVERRIDE) MUST(prctl(PR_CAPBSET_DROP, capability, 0, 0, 0));
  become(user);
  struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
  const uint32_t kept = 1U << CAP_DAC_OVERRIDE;
  struct __user_cap_data_struct sets[2] = {{.effective = kept, .permitted = kept, .inheritable = kept}};
  MUST(syscall(SYS_capset, &header, sets));
  MUST(prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_RAISE, CAP_DAC_OVERRIDE, 0, 0));
}

static int group_fd = -1, dialer = -1;

/*
 * Runs in the child process and ends by calling exec. Until then the child shares the memory of init, which is
 * suspended (vfork(2)).
 */
static int start_program(void *argument) {
  struct spec *spec = argument;
  for (size_t i = 0; i < sizeof IGNORED_SIGNALS / sizeof *IGNORED_SIGNALS; i++) signal(IGNORED_SIGNALS[i], SIG_DFL);
  setsid();
  step = GROUP;
  if (group_fd >= 0) MUST_AT(spec->group, write(group_fd, "0", 1));
  /*
   * Unshare the cgroup namespace only after joining the cgroup. With the nsdelegate mount option, a process cannot
   * join a cgroup outside its cgroup namespace.
   */
  if (has_word(spec->view, "--unshare-cgroup-try")) (void)unshare(CLONE_NEWCGROUP);
  step = VIEW;
  if (has_word(spec->view, "--layer")) show_streams_of_init();
  step = CPUS;
  if (spec->cpus != NULL) pin(spec->cpus);
  step = LIMITS;
  if (spec->limits != NULL) set_limits(spec->limits);
  step = USER;
  if (has_word(spec->view, "--ignore-own-modes")) drop_to_owner(spec->user);
  else
    drop_privileges(spec->user,
                    spec->user != NULL || has_word(spec->view, "--cap-drop") || has_word(spec->view, "--unshare-user"));
  MUST(prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0));
  MUST(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0));
  const char *cwd = spec->cwd != NULL ? spec->cwd : spec->directory;
  MUST_AT(cwd, chdir(cwd));
  if (dialer >= 0) MUST(dup2(dialer, DIALER_FD));
  if (spec->filter.len > 0) MUST(prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &spec->filter, 0, 0));
  send_report((struct report){.kind = 'h'});
  step = KILLED;
  char go;
  if (spec->is_held != NULL && (recv(CHANNEL_FD, &go, 1, 0) != 1 || go != 'g')) fail_start();
  step = EXEC;
  started_ns = now_ns();
  execve(spec->arguments[0], spec->arguments, spec->environment);
  fail_start();
}

static void on_kill(int number) {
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

/* Resumes a pre-started (warm) program. Its execution time starts now and excludes the warm-up. */
static void on_resume(int number) {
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
static int kill_descendants(void) {
  int64_t deadline = now_ns() + KILL_WAIT_SECONDS * 1000000000LL;
  alarm(KILL_WAIT_SECONDS);
  for (;;) {
    if (has_namespace) kill(-1, SIGKILL);
    else if (!kill_children()) return 0;
    pid_t ended = waitpid(-1, NULL, has_namespace ? 0 : WNOHANG);
    if (ended < 0 && errno == ECHILD) return 1;
    if (now_ns() > deadline) return 0;
    if (ended == 0) usleep(100);
  }
}

/*
 * Closes the report stream, and waits until the launcher has sent the result. Simply exiting would close the stream
 * only after the kernel had torn down the namespaces and freed the run's directories.
 */
static void await_launcher(void) {
  if (shutdown(CHANNEL_FD, SHUT_WR) < 0) return;
  for (char ignored; recv(CHANNEL_FD, &ignored, 1, 0) > 0;) {
  }
}

/* Gives `listener` to the daemon, which connects to `handover` as soon as the program has started. */
static void hand_over(int handover, int listener) {
  while (!is_killed && poll(&(struct pollfd){.fd = handover, .events = POLLIN}, 1, KILL_POLL_MS) != 1) {
  }
  int daemon = is_killed ? -1 : accept(handover, NULL, NULL);
  send_descriptor(daemon, 0, listener);
  close(daemon);
  close(handover);
  close(listener);
}

_Noreturn void run_init(struct spec *spec, int namespaces, uid_t uid, gid_t gid) {
  prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0);
  has_namespace = (namespaces & CLONE_NEWPID) != 0;
  if (!has_namespace) prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0);
  sigaction(KILL_SIGNAL, &(struct sigaction){.sa_handler = on_kill}, NULL);
  sigaction(SIGALRM, &(struct sigaction){.sa_handler = on_alarm}, NULL);
  sigaction(RESUME_SIGNAL, &(struct sigaction){.sa_handler = on_resume}, NULL);
  sigaction(TERMINATE_SIGNAL, &(struct sigaction){.sa_handler = on_terminate}, NULL);
  sigset_t control_signals;
  sigemptyset(&control_signals);
  sigaddset(&control_signals, KILL_SIGNAL);
  sigaddset(&control_signals, RESUME_SIGNAL);
  sigaddset(&control_signals, TERMINATE_SIGNAL);
  sigprocmask(SIG_UNBLOCK, &control_signals, NULL);
  step = GROUP;
  if (spec->group != NULL) MUST_AT(spec->group, group_fd = open(spec->group, O_WRONLY | O_CLOEXEC));
  step = NAMESPACES;
  if (namespaces & CLONE_NEWUSER) map_user(uid, gid);
  else if (has_word(spec->view, "--ignore-own-modes")) {
    if (spec->user != NULL) parse_user(spec->user, &uid, &gid);
    owner_namespace = open_id_map(uid, gid, uid, gid);
  }
  /* Open the run directory before the mounts change. The descriptor is used to empty the directory at the end. */
  step = DIRECTORY;
  int directory = open(spec->directory, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
  if (directory < 0 && errno == ENOENT && spec->file != NULL) directory = create_directory(spec);
  if (spec->file != NULL || spec->entries[0] != NULL) fill_directory(spec, directory);
  int settings = spec->private_port == NULL ? -1 : open_settings();
  int listener = spec->dialer_path == NULL ? -1 : listen_for_gateways(spec->dialer_path);
  int handover = spec->api_path == NULL ? -1 : listen_for_gateways(spec->api_path);
  isolate(spec, namespaces);
  /* Init may have the same uid as the program, and the program must not be able to read init's memory. */
  prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
  step = FORK;
  if (listener >= 0) dialer = start_dialer(spec, listener);
  step = PORTS;
  /* The server bridge finds the supervisor by its pid, which must be the one before the program's. */
  int api = spec->private_port != NULL ? start_port_supervisor(spec, group_fd, settings, dialer)
                                       : listen_on_loopback(spec->api_port);
  static char stack[65536] __attribute__((aligned(16)));
  step = FORK;
  MUST(program = clone(start_program, stack + sizeof stack, CLONE_VM | CLONE_VFORK | SIGCHLD, spec));
  if (has_failed) _exit(1);
  if (is_killed) on_kill(KILL_SIGNAL);
  send_report((struct report){.kind = 's'});
  for (int fd = 0; fd < CHANNEL_FD; fd++) close(fd);
  if (dialer >= 0) close(dialer);
  if (handover >= 0) hand_over(handover, api);
  struct report report = {.kind = 'z'};
  /* `before` is the resource usage of a warm program at the end of its warm-up. */
  struct rusage usage = {0}, before = {0};
  int is_warming = spec->is_warm != NULL;
  for (;;) {
    pid_t changed = wait4(-1, &report.code, is_warming ? WUNTRACED : 0, &usage);
    if (changed < 0 && errno != EINTR) break;
    if (changed != program) continue;
    if (!WIFSTOPPED(report.code)) break;
    is_warming = 0;
    before = usage;
    is_waiting = 1;
    send_report((struct report){.kind = 'w'});
  }
  report.started_ns = started_ns;
  report.ended_ns = now_ns();
  report.user_ns = time_ns(usage.ru_utime) - time_ns(before.ru_utime);
  report.system_ns = time_ns(usage.ru_stime) - time_ns(before.ru_stime);
  report.minor_faults = usage.ru_minflt - before.ru_minflt;
  report.peak_bytes = usage.ru_maxrss * 1024LL;
  report.is_contained = (char)kill_descendants();
  int may_remove = report.is_contained && spec->is_removed != NULL;
  if (may_remove) {
    detach_scratch(spec, namespaces);
    report.is_emptied = (char)empty_directory(directory);
  }
  /* The gateways still have the listener, which must never take another program's calls. */
  report.is_unused = (char)(report.is_contained && api < 0 && is_network_unused());
  send_report(report);
  if (may_remove && spec->is_resident == NULL) await_launcher();
  _exit(0);
}
