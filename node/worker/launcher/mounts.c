/*
 * Builds a sandbox's file system from the bubblewrap options (bwrap(1)) that sandbox.ts generates. These options are
 * the launcher's own:
 *
 *     --layer SOURCE DIRECTORY   mounts a writable layer (layers.c), which a later --bind shows
 *     --volume SOURCE PATH       mounts a volume (volumes.c) after all else, and --ro-volume does so read-only
 *     --ignore-own-modes         lets the program read and write its own files whatever their modes (init.c)
 *     --writable-root            completes the root like --remount-ro /, but leaves it writable
 */
#include "launcher.h"

#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define MAX_TREES 1024
#define MAX_VOLUMES 16
/* The maximum number of times that a mount source is reopened because the host has replaced it. */
#define MAX_REOPENS 16

/* These system calls date from Linux 5.2 to 5.12, so the C library may not define them. */
#ifndef SYS_open_tree
#define SYS_open_tree 428
#define SYS_move_mount 429
#endif
#ifndef SYS_mount_setattr
#define SYS_mount_setattr 442
#endif
#ifndef SYS_openat2
#define SYS_openat2 437
#endif
struct open_options {
  uint64_t flags, mode, resolve;
};
#define RESOLVE_AS_ROOT 0x10
#define CLONE_TREE 1
#define MOVE_DESCRIPTOR 4
#define ALL_BELOW 0x8000
struct mount_attributes {
  uint64_t set, clear, propagation, userns;
};
#define READ_ONLY 1
#define NO_SUID 2
#define NO_DEVICES 4
#define ID_MAPPED 0x100000

static int write_file(const char *path, const char *text) {
  int fd = open(path, O_WRONLY | O_CLOEXEC);
  if (fd < 0) return -1;
  ssize_t written = write(fd, text, strlen(text));
  close(fd);
  return written < 0 ? -1 : 0;
}

/*
 * Returns a detached copy of the mount tree at `path`, or -1 on error. The copy is attached once the new root exists.
 * `opened` is a descriptor of `path`, or AT_FDCWD.
 */
static int clone_tree(int opened, const char *path, uint64_t attributes) {
  int flags = CLONE_TREE | O_CLOEXEC | ALL_BELOW | (opened == AT_FDCWD ? 0 : AT_EMPTY_PATH);
  int fd = (int)syscall(SYS_open_tree, opened, opened == AT_FDCWD ? path : "", flags);
  if (fd < 0) return -1;
  struct mount_attributes set = {.set = attributes, .propagation = MS_PRIVATE};
  MUST_AT(path, syscall(SYS_mount_setattr, fd, "", AT_EMPTY_PATH | ALL_BELOW, &set, sizeof set));
  return fd;
}

/* A descriptor of the host's root directory while a new root is built, and otherwise -1. */
static int host_root = -1;

static void close_host_root(void) {
  if (host_root >= 0) close(host_root);
  host_root = -1;
}

/* Clones a path of the host after pivot_root. Symbolic links resolve as they do on the host. */
static int clone_host_tree(const char *path, uint64_t attributes) {
  struct open_options options = {.flags = O_PATH | O_CLOEXEC, .resolve = RESOLVE_AS_ROOT};
  int opened = (int)syscall(SYS_openat2, host_root, path, &options, sizeof options);
  if (opened < 0) return -1;
  int tree = clone_tree(opened, path, attributes);
  close(opened);
  return tree;
}

static void make_parents(const char *path) {
  char part[PATH_MAX];
  /* The parent directories usually exist, and one lookup is cheaper than a failing mkdir for each parent. */
  const char *last = strrchr(path, '/');
  snprintf(part, sizeof part, "%.*s", last == NULL ? 0 : (int)(last - path), path);
  if (*part == 0 || access(part, F_OK) == 0) return;
  for (const char *slash = strchr(path + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
    snprintf(part, sizeof part, "%.*s", (int)(slash - path), path);
    mkdir(part, 0755);
  }
}

/* Mounts `tree` on `path`, and closes `tree`. On failure, returns -1 with errno set and leaves no new mount point. */
static int attach_tree(int tree, const char *path) {
  struct stat found;
  MUST_AT(path, fstat(tree, &found));
  make_parents(path);
  int is_new = access(path, F_OK) < 0;
  /* Opening a file for writing would copy it into a writable layer. */
  if (S_ISDIR(found.st_mode)) mkdir(path, 0755);
  else close(open(path, O_CREAT | O_RDONLY | O_CLOEXEC, 0444));
  int result = (int)syscall(SYS_move_mount, tree, "", AT_FDCWD, path, MOVE_DESCRIPTOR), failure = errno;
  if (result < 0 && is_new) remove(path);
  close(tree);
  errno = failure;
  return result;
}

int clone_mapped(const char *source, int is_read_only, int id_map) {
  int tree = clone_tree(AT_FDCWD, source, (is_read_only ? READ_ONLY : 0) | NO_SUID | NO_DEVICES);
  MUST_AT(source, tree);
  struct mount_attributes set = {.set = ID_MAPPED, .userns = (uint64_t)id_map};
  if (id_map >= 0) MUST_AT("idmapped mount", syscall(SYS_mount_setattr, tree, "", AT_EMPTY_PATH, &set, sizeof set));
  return tree;
}

void attach_mapped(const char *source, const char *path, int id_map) {
  MUST_AT(path, attach_tree(clone_mapped(source, 1, id_map), path));
}

void make_read_only(const char *path) {
  struct mount_attributes set = {.set = READ_ONLY};
  MUST_AT(path, syscall(SYS_mount_setattr, AT_FDCWD, path, 0, &set, sizeof set));
}

static const char *const DEVICES[] = {"null", "zero", "full", "random", "urandom", "tty"};
#define DEVICE_COUNT 6
/* The parts of /proc that control the machine. They are mounted read-only. */
static const char *const PROC_CONTROLS[] = {"sys", "sysrq-trigger", "irq", "bus"};

/*
 * The mount point of the old root while an image's root is built. An image is read-only, so it already contains this
 * directory (image-view.ts).
 */
#define IMAGE_OUTSIDE "/.fsched/outside"
static int is_image;

/* True while a mount template is built. A template omits proc and devpts, because each program mounts its own. */
int is_template;

static void mount_terminals(const char *path) {
  if (is_template) return;
  MUST_AT(path, mount("devpts", path, "devpts", MS_NOSUID | MS_NOEXEC, "newinstance,ptmxmode=0666,mode=620"));
}

static void mount_devices(const char *path, const int *devices) {
  char name[PATH_MAX], target[64];
  make_parents(path);
  mkdir(path, 0755);
  MUST_AT(path, mount("tmpfs", path, "tmpfs", MS_NOSUID | MS_NOEXEC, "mode=0755"));
  for (int i = 0; i < DEVICE_COUNT; i++) {
    snprintf(name, sizeof name, "%s/%s", path, DEVICES[i]);
    if (devices[i] >= 0) MUST_AT(name, attach_tree(devices[i], name));
  }
  const char *const streams[] = {"stdin", "stdout", "stderr"};
  for (int i = 0; i < 3; i++) {
    snprintf(name, sizeof name, "%s/%s", path, streams[i]);
    snprintf(target, sizeof target, "/proc/self/fd/%d", i);
    MUST(symlink(target, name));
  }
  snprintf(name, sizeof name, "%s/fd", path);
  MUST(symlink("/proc/self/fd", name));
  snprintf(name, sizeof name, "%s/shm", path);
  MUST(mkdir(name, 0755));
  snprintf(name, sizeof name, "%s/pts", path);
  MUST(mkdir(name, 0755));
  mount_terminals(name);
  snprintf(name, sizeof name, "%s/ptmx", path);
  MUST(symlink("pts/ptmx", name));
}

static void mount_proc(const char *path) {
  char name[PATH_MAX];
  make_parents(path);
  mkdir(path, 0755);
  if (is_template) return;
  MUST_AT(path, mount("proc", path, "proc", MS_NOSUID | MS_NOEXEC | MS_NODEV, NULL));
  for (size_t i = 0; i < sizeof PROC_CONTROLS / sizeof *PROC_CONTROLS; i++) {
    snprintf(name, sizeof name, "%s/%s", path, PROC_CONTROLS[i]);
    int tree = clone_tree(AT_FDCWD, name, READ_ONLY | NO_SUID | NO_DEVICES);
    if (tree >= 0) MUST_AT(name, attach_tree(tree, name));
  }
}

/* Whether `*word` is the option `name`, followed by at least `values` words. */
static int is_option(char *const *word, const char *name, int values) {
  if (strcmp(*word, name) != 0) return 0;
  for (int i = 1; i <= values; i++)
    if (word[i] == NULL) return 0;
  return 1;
}

int has_word(char *const *words, const char *name) {
  for (; words != NULL && *words != NULL; words++)
    if (strcmp(*words, name) == 0) return 1;
  return 0;
}

static int is_bind(char *const *word) {
  return is_option(word, "--bind", 2) || is_option(word, "--ro-bind", 2) || is_option(word, "--ro-bind-try", 2);
}

static int is_volume(char *const *word) { return is_option(word, "--volume", 2) || is_option(word, "--ro-volume", 2); }

static uint64_t attributes_of(char *const *bind) {
  return NO_SUID | NO_DEVICES | (is_option(bind, "--bind", 2) ? 0 : READ_ONLY);
}

/* Whether errno says that the source of this bind mount is missing, and the mount is optional. */
static int may_skip(char *const *bind) {
  return is_option(bind, "--ro-bind-try", 2) && (errno == ENOENT || errno == ENOTDIR || errno == EACCES);
}

/* Hashes the current inodes of the bind mount sources in the first `words` words of `view`. */
uint64_t hash_sources(char *const *view, int words) {
  uint64_t hash = 0;
  for (char *const *word = view; word < view + words && *word != NULL; word++) {
    if (!is_bind(word)) continue;
    struct stat found;
    if (stat(word[1], &found) < 0) found = (struct stat){0};
    const uint64_t prime = 0x100000001b3;
    hash = ((hash ^ found.st_dev) * prime ^ found.st_ino) * prime;
    word += 2;
  }
  return hash;
}

/* Clones the source of each bind mount into `trees`. An optional source that is missing gives -1. */
static void clone_trees(char *const *view, int *trees) {
  int count = 0;
  for (char *const *word = view; *word != NULL; word++) {
    if (!is_bind(word)) continue;
    int tree = count == MAX_TREES ? (errno = E2BIG, -1) : clone_tree(AT_FDCWD, word[1], attributes_of(word));
    if (tree < 0 && !may_skip(word)) fail_start_at(word[1]);
    trees[count++] = tree;
    word += 2;
  }
}

/*
 * Attaches the cloned source of a bind mount. The kernel answers ENOENT if the source has been unlinked since it was
 * cloned, as happens when a package manager renames a new version over the source. The new version is then mounted
 * instead.
 */
static void attach_source(char *const *bind, int tree) {
  for (int reopens = 0; tree < 0 || attach_tree(tree, bind[2]) < 0; reopens++) {
    /* EAGAIN means that openat2 raced with a rename. */
    if ((errno != ENOENT && errno != EAGAIN) || reopens == MAX_REOPENS) fail_start_at(bind[2]);
    /* The host's paths are out of reach inside a mount template, so the source counts as missing. */
    tree = host_root < 0 ? -1 : clone_host_tree(bind[1], attributes_of(bind));
    if (tree >= 0 || errno == EAGAIN) continue;
    if (may_skip(bind)) return;
    fail_start_at(bind[host_root < 0 ? 2 : 1]);
  }
}

/* Call this last: in a user namespace, mounting proc requires a visible proc mount. */
static void detach_old_root(void) {
  close_host_root();
  MUST(umount2(is_image ? IMAGE_OUTSIDE : "/.outside", MNT_DETACH));
  if (!is_image) MUST(rmdir("/.outside"));
}

/* Applies the options in order. */
static void build(char *const *view, const int *trees, const int *devices) {
  mode_t permissions = 0755;
  for (char *const *word = view; *word != NULL; word++) {
    if (is_option(word, "--perms", 1)) {
      permissions = (mode_t)strtoul(*++word, NULL, 8);
      continue;
    }
    if (is_bind(word)) {
      int tree = *trees++;
      if (tree >= 0 && strcmp(word[2], "/") != 0) attach_source(word, tree);
      word += 2;
    } else if (is_option(word, "--symlink", 2)) {
      make_parents(word[2]);
      if (symlink(word[1], word[2]) < 0 && errno != EEXIST) fail_start_at(word[2]);
      word += 2;
    } else if (is_option(word, "--dir", 1)) {
      make_parents(*++word);
      if (mkdir(*word, permissions) < 0 && errno != EEXIST) fail_start_at(*word);
    } else if (is_option(word, "--tmpfs", 1)) {
      word++;
      MUST_AT(*word, mount("tmpfs", *word, "tmpfs", MS_NOSUID | MS_NODEV, "mode=0755"));
    } else if (is_option(word, "--proc", 1)) mount_proc(*++word);
    else if (is_option(word, "--dev", 1)) mount_devices(*++word, devices);
    else if (is_option(word, "--writable-root", 0)) detach_old_root();
    else if (is_option(word, "--remount-ro", 1)) {
      if (strcmp(*++word, "/") == 0) detach_old_root();
      make_read_only(*word);
    }
    permissions = 0755;
  }
}

/* Whether the first tree is mounted on /, as an image is. */
static int starts_with_root(char *const *word) {
  for (; *word != NULL; word++)
    if (is_bind(word)) return strcmp(word[2], "/") == 0;
  return 0;
}

/*
 * Builds a new root from the options and switches to it. The sources are cloned first, while their host paths are
 * still reachable.
 */
void build_root(char *const *view, const char *user) {
  int devices[DEVICE_COUNT], trees[MAX_TREES], volumes[MAX_VOLUMES], count = 0;
  const char *targets[MAX_VOLUMES];
  MUST(mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL));
  for (int i = 0; i < DEVICE_COUNT; i++) {
    char name[32];
    snprintf(name, sizeof name, "/dev/%s", DEVICES[i]);
    devices[i] = clone_tree(AT_FDCWD, name, NO_SUID);
  }
  step = LAYER;
  for (char *const *word = view; *word != NULL; word++)
    if (is_option(word, "--layer", 2)) mount_layer(word[1], word[2], user);
  step = VIEW;
  clone_trees(view, trees);
  for (char *const *word = view; *word != NULL; word++) {
    if (!is_volume(word)) continue;
    if (count == MAX_VOLUMES) MUST_AT(word[2], (errno = E2BIG, -1));
    targets[count] = word[2];
    volumes[count++] = open_volume(word[1], is_option(word, "--ro-volume", 2), user);
  }
  MUST_AT("/", host_root = open("/", O_PATH | O_DIRECTORY | O_CLOEXEC));
  is_image = starts_with_root(view);
  /* The new root is mounted on /tmp, which hides the host's /tmp only until pivot_root. */
  if (is_image) MUST_AT("/tmp", attach_tree(trees[0], "/tmp"));
  else MUST_AT("/tmp", mount("tmpfs", "/tmp", "tmpfs", MS_NOSUID | MS_NODEV, "mode=0755"));
  MUST(chdir("/tmp"));
  if (!is_image) MUST(mkdir(".outside", 0700));
  MUST(syscall(SYS_pivot_root, ".", is_image ? "." IMAGE_OUTSIDE : ".outside"));
  MUST(chdir("/"));
  build(view, trees, devices);
  close_host_root();
  for (int i = 0; i < count; i++) make_mount_point(targets[i], user);
  for (int i = 0; i < count; i++) MUST_AT(targets[i], attach_tree(volumes[i], targets[i]));
}

/* Enters a copy of the mount template and adds the mounts of this program. */
static void enter_template(const struct spec *spec) {
  int trees[MAX_TREES];
  char *const *own = spec->view + spec->shared;
  clone_trees(own, trees);
  MUST(setns(spec->template, CLONE_NEWNS));
  MUST(unshare(CLONE_NEWNS));
  close(spec->template);
  for (char *const *word = spec->view; word < own; word++) {
    if (is_option(word, "--proc", 1)) mount_proc(word[1]);
    if (!is_option(word, "--dev", 1)) continue;
    char name[PATH_MAX];
    snprintf(name, sizeof name, "%s/pts", word[1]);
    mount_terminals(name);
  }
  build(own, trees, NULL);
}

/* Maps only this uid and gid, each to itself, and forbids nested user namespaces. */
void map_user(uid_t uid, gid_t gid) {
  char text[64];
  snprintf(text, sizeof text, "%u %u 1", uid, uid);
  MUST(write_file("/proc/self/uid_map", text));
  MUST(write_file("/proc/self/setgroups", "deny"));
  snprintf(text, sizeof text, "%u %u 1", gid, gid);
  MUST(write_file("/proc/self/gid_map", text));
  MUST(write_file("/proc/sys/user/max_user_namespaces", "0"));
}

void isolate(const struct spec *spec, int namespaces) {
  step = NAMESPACES;
  if (namespaces & CLONE_NEWNET) open_private_network(open_settings());
  if (spec->network >= 0) {
    MUST(setns(spec->network, CLONE_NEWNET));
    close(spec->network);
  }
  if (!(namespaces & CLONE_NEWNS) && spec->template < 0) return;
  step = VIEW;
  mode_t mask = umask(0);
  if (spec->template >= 0) enter_template(spec);
  else build_root(spec->view, spec->user);
  umask(mask);
}

/*
 * Detaches the run's private /tmp. If the run directory is below /tmp, the private /tmp contains mount points, which
 * cannot be removed while they are in use.
 */
void detach_scratch(const struct spec *spec, int namespaces) {
  if (!(namespaces & CLONE_NEWNS) && spec->template < 0) return;
  for (char *const *word = spec->view; *word != NULL; word++) {
    if (!is_option(word, "--bind", 2)) continue;
    size_t length = strlen(word[2]);
    if (strncmp(spec->directory, word[2], length) == 0 && spec->directory[length] == '/')
      umount2(word[2], MNT_DETACH | UMOUNT_NOFOLLOW);
  }
}
