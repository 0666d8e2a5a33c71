/* Volumes. Their files keep one owner on disk, although each program that mounts them has a user of its own. */
#include "launcher.h"

#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

int open_volume(const char *source, int is_read_only, const char *user) {
  uid_t uid = geteuid();
  gid_t gid = getegid();
  if (user != NULL) parse_user(user, &uid, &gid);
  struct stat found;
  MUST_AT(source, stat(source, &found));
  int is_device = S_ISBLK(found.st_mode);
  if (is_device) {
    /* All mounts of a device share one file system, with its locks and mapped pages. disk-image.ts has the layout. */
    MUST_AT(source, mount(source, "/tmp", "ext4", MS_NOSUID | MS_NODEV, NULL));
    source = "/tmp/data";
    MUST_AT(source, stat(source, &found));
  }
  int map = found.st_uid == uid ? -1 : open_id_map(found.st_uid, found.st_gid, uid, gid);
  int tree = clone_mapped(source, is_read_only, map);
  if (map >= 0) close(map);
  if (is_device) MUST(umount2("/tmp", MNT_DETACH));
  return tree;
}

void make_mount_point(const char *path, const char *user) {
  uid_t uid = geteuid();
  gid_t gid = getegid();
  if (user != NULL) parse_user(user, &uid, &gid);
  create_files_as(uid, gid);
  for (const char *end = path; *end != 0;) {
    char part[PATH_MAX];
    struct stat found;
    end += 1 + strcspn(end + 1, "/");
    snprintf(part, sizeof part, "%.*s", (int)(end - path), path);
    if (lstat(part, &found) < 0) MUST_AT(part, mkdir(part, 0755));
    else if (!S_ISDIR(found.st_mode)) MUST_AT(part, (errno = ENOTDIR, -1));
  }
  create_files_as(geteuid(), getegid());
}
