/*
 * Throwaway writable layers: an overlay (the kernel's filesystems/overlayfs) on a read-only directory of the node, in
 * which the program owns every file.
 */
#include "launcher.h"

#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

/*
 * `volatile` skips all syncs. Without it, each unmount would sync the disk that also holds the Raft log. `xino` gives
 * all files one device number, by which the daemon finds deleted files that are still open.
 */
#define OPTIONS "lowerdir=lower,upperdir=upper,workdir=work,volatile,xino=on"

static int child_directory;

static int open_own_directory(void *unused) {
  (void)unused;
  child_directory = open("/proc/self", O_PATH | O_DIRECTORY | O_CLOEXEC);
  return 0;
}

static void write_map(const char *name, unsigned from, unsigned to) {
  int fd = openat(child_directory, name, O_WRONLY | O_CLOEXEC);
  MUST_AT(name, fd);
  MUST_AT(name, dprintf(fd, "%u %u 1\n", from, to));
  close(fd);
}

/*
 * Opens a user namespace that maps the ids of files to the program's, for an idmapped mount (mount_setattr(2)). No
 * process runs in it: its only member has exited, and is reaped once the maps are written.
 */
int open_id_map(uid_t file_uid, gid_t file_gid, uid_t uid, gid_t gid) {
  static char stack[16384] __attribute__((aligned(16)));
  int flags = CLONE_NEWUSER | CLONE_VM | CLONE_VFORK | CLONE_FILES | SIGCHLD;
  pid_t child = clone(open_own_directory, stack + sizeof stack, flags, NULL);
  MUST_AT("user namespace", child);
  write_map("uid_map", file_uid, uid);
  write_map("gid_map", file_gid, gid);
  int map = openat(child_directory, "ns/user", O_RDONLY | O_CLOEXEC);
  MUST_AT("user namespace", map);
  close(child_directory);
  waitpid(child, NULL, 0);
  return map;
}

/* Makes new files belong to these ids. The kernel drops the capabilities for files with that, so they are restored. */
void create_files_as(uid_t uid, gid_t gid) {
  syscall(SYS_setfsgid, gid);
  syscall(SYS_setfsuid, uid);
  keep_capabilities(~0ULL);
}

void mount_layer(const char *source, const char *directory, const char *user) {
  uid_t own_uid = geteuid(), uid = own_uid;
  gid_t own_gid = getegid(), gid = own_gid;
  if (user != NULL) parse_user(user, &uid, &gid);
  /* The options name relative paths, because the directory's path may contain commas. */
  MUST_AT(directory, chdir(directory));
  int map = uid == own_uid ? -1 : open_id_map(own_uid, own_gid, uid, gid);
  /* The overlay keeps these credentials, so the run's user owns, and can remove, all that the kernel creates for it. */
  create_files_as(uid, gid);
  const char *const parts[] = {"lower", "upper", "work", "merged"};
  for (int i = 0; i < 4; i++) MUST_AT(directory, mkdir(parts[i], 0755));
  attach_mapped(source, "lower", map);
  if (map >= 0) close(map);
  /* In a user namespace, the overlay cannot use the attributes in `trusted.`. */
  const char *options = own_uid == 0 ? OPTIONS : OPTIONS ",userxattr";
  MUST_AT("overlayfs", mount("overlay", "merged", "overlay", MS_NOSUID | MS_NODEV, options));
  create_files_as(own_uid, own_gid);
}

void show_streams_of_init(void) {
  const char *const path = "/proc/1/fd";
  MUST_AT(path, mount("tmpfs", path, "tmpfs", MS_NOSUID | MS_NODEV | MS_NOEXEC, "mode=0555"));
  for (int fd = 1; fd <= 2; fd++) {
    char link[32], target[48];
    snprintf(link, sizeof link, "%s/%d", path, fd);
    snprintf(target, sizeof target, "/proc/%ld/fd/%d", syscall(SYS_getpid), fd);
    MUST_AT(link, symlink(target, link));
  }
  make_read_only(path);
}
