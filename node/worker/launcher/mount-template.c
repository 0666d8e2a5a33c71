/*
 * Most mounts are the same in every sandbox, and setting them up often takes longer than the program runs. These
 * mounts are therefore set up once, in a template mount namespace that each program copies (mount_namespaces(7)). A
 * template is rebuilt as soon as the host replaces a file or directory that the template mounts. Other changes to the
 * host's mounts become visible when the template expires.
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

#define TEMPLATE_TTL_MS 30000
/* Each runtime, with and without network access, has its own template. */
#define MAX_TEMPLATES 8
static struct template {
  int fd;      /* -1 if the build failed */
  char *words; /* the cache key; null if the slot is free */
  size_t length;
  uint64_t sources; /* from hash_sources, just before the build */
  int64_t built_ms;
} templates[MAX_TEMPLATES];

static int64_t now_ms(void) { return now_ns() / 1000000; }

static void drop(struct template *template) {
  if (template->words != NULL && template->fd >= 0) close(template->fd);
  free(template->words);
  *template = (struct template){0};
}

/*
 * Drops expired templates, and returns the milliseconds until the next expiry, or -1. An idle launcher must call this
 * too, because a template keeps its file systems mounted.
 */
int expire_templates(void) {
  int next = -1;
  for (struct template *template = templates; template < templates + MAX_TEMPLATES; template++) {
    if (template->words == NULL) continue;
    int64_t left = template->built_ms + TEMPLATE_TTL_MS - now_ms();
    if (left <= 0) drop(template);
    else if (next < 0 || left < next) next = (int)left;
  }
  return next;
}

/* Concatenates the shared options, with their NULs, and returns the length. If `into` is null, nothing is written. */
static size_t join(const struct spec *spec, char *into) {
  size_t length = 0;
  for (int i = 0; i < spec->shared && spec->view[i] != NULL; i++) {
    size_t size = strlen(spec->view[i]) + 1;
    if (into != NULL) memcpy(into + length, spec->view[i], size);
    length += size;
  }
  return length;
}

/*
 * Builds the template in a child process, which is killed once the launcher holds a descriptor of the child's mount
 * namespace.
 */
static int build_template(const struct spec *spec) {
  int channel[2], fd = -1;
  if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, channel) < 0) return -1;
  pid_t builder = (pid_t)syscall(SYS_clone, CLONE_NEWNS | SIGCHLD, NULL, NULL, NULL, NULL);
  if (builder == 0) {
    prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0);
    dup2(channel[1], CHANNEL_FD);
    is_template = 1;
    spec->view[spec->shared] = NULL;
    umask(0);
    step = VIEW;
    int own_namespace = open("/proc/self/ns/mnt", O_RDONLY | O_CLOEXEC);
    build_root(spec->view, NULL);
    /* Check that the namespace can be entered. Entering also needs CAP_SYS_CHROOT, which a service may lack. */
    MUST(setns(own_namespace, CLONE_NEWNS));
    send_report((struct report){.kind = 'h'});
    for (;;) pause();
  }
  close(channel[1]);
  struct report report = {.code = errno};
  if (builder > 0 && recv(channel[0], &report, sizeof report, 0) == sizeof report && report.kind == 'h') {
    char name[64];
    snprintf(name, sizeof name, "/proc/%d/ns/mnt", builder);
    fd = open(name, O_RDONLY | O_CLOEXEC);
    report.code = errno;
  }
  if (fd < 0) send_frame(0, 'b', &report.code, sizeof report.code);
  close(channel[0]);
  if (builder > 0) {
    kill(builder, SIGKILL);
    waitpid(builder, NULL, 0);
  }
  return fd;
}

/* Returns a descriptor of the template for the shared mounts, or -1 if the program must build all its mounts. */
int template_for(const struct spec *spec) {
  expire_templates();
  size_t length = join(spec, NULL);
  char *words = malloc(length);
  if (words == NULL) return -1;
  join(spec, words);
  uint64_t sources = hash_sources(spec->view, spec->shared);
  struct template *oldest = templates;
  for (struct template *template = templates; template < templates + MAX_TEMPLATES; template++) {
    if (template->words != NULL && template->length == length && memcmp(template->words, words, length) == 0) {
      if (template->sources == sources) {
        free(words);
        return template->fd;
      }
      drop(template);
    }
    if (template->built_ms < oldest->built_ms) oldest = template;
  }
  drop(oldest);
  *oldest = (struct template){
      .fd = build_template(spec), .words = words, .length = length, .sources = sources, .built_ms = now_ms()};
  return oldest->fd;
}
