/*
 * Reuses the empty directories of one run for the next run. Creating and removing directories is most of the file
 * system's work for a short run. The daemon gives each run a spare path. The run takes its directories from that path,
 * and moves them back at the end. A directory is reused only if the run cannot have left anything in or on the
 * directory. This guarantee requires a private network namespace. Otherwise the run could use the host's abstract
 * sockets to pass an open descriptor to a process that outlives the run.
 */
#include "launcher.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/fs.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

/* The directory attributes that an owner can change. The mode, group and times are omitted, because they are reset. */
struct attributes {
  long device, blocks, flags, xattr_bytes;
  struct fsxattr extended;
};

/* The attributes of the run directory before the run. */
static struct attributes pristine;
static int is_lent;

/* Reads a directory's attributes and owner. Attributes that the file system does not support stay zero. */
static int read_attributes(int directory, struct attributes *attributes, uid_t *owner) {
  struct stat found;
  memset(attributes, 0, sizeof *attributes);
  if (fstat(directory, &found) < 0) return 0;
  *owner = found.st_uid;
  attributes->device = (long)found.st_dev;
  attributes->blocks = found.st_blocks;
  attributes->xattr_bytes = flistxattr(directory, NULL, 0);
  if (attributes->xattr_bytes < 0 && errno == ENOTSUP) attributes->xattr_bytes = 0;
  ioctl(directory, FS_IOC_GETFLAGS, &attributes->flags);
  ioctl(directory, FS_IOC_FSGETXATTR, &attributes->extended);
  return attributes->xattr_bytes == 0;
}

int create_directory(const struct spec *spec) {
  int may_reuse = spec->spare != NULL && has_word(spec->view, "--unshare-net");
  if (!may_reuse || rename(spec->spare, spec->directory) < 0) MUST_AT(spec->directory, mkdir(spec->directory, 0700));
  int directory = open(spec->directory, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
  uid_t owner;
  is_lent = may_reuse && read_attributes(directory, &pristine, &owner);
  return directory;
}

static int is_entry(const struct spec *spec, const char *path) {
  for (char **entry = spec->entries; entry[0] != NULL && entry[1] != NULL; entry += 2)
    if (strcmp(entry[0], path) == 0) return 1;
  return 0;
}

/* Removes everything except the directories in `spec`, and returns whether their attributes are unchanged. */
static int strip(const struct spec *spec, int directory, const char *prefix, uid_t owner, int *left) {
  struct attributes attributes;
  uid_t found;
  if (!read_attributes(directory, &attributes, &found) || found != owner) return 0;
  DIR *entries = memcmp(&attributes, &pristine, sizeof pristine) == 0 ? fdopendir(directory) : NULL;
  if (entries == NULL) return 0;
  for (;;) {
    errno = 0;
    struct dirent *entry = readdir(entries);
    if (entry == NULL) return errno == 0;
    const char *name = entry->d_name;
    if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0) continue;
    char path[PATH_MAX];
    if (--*left <= 0 || snprintf(path, sizeof path, "%s%s/", prefix, name) >= (int)sizeof path) return 0;
    int child = is_entry(spec, path) ? openat(directory, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC) : -1;
    if (child >= 0 ? !strip(spec, child, path, owner, left) : !remove_entry(directory, entry, owner, left)) return 0;
  }
}

int make_spare(const struct spec *spec, int directory) {
  struct stat found;
  int left = MAX_ENTRIES;
  if (!is_lent || fstat(directory, &found) < 0) return 0;
  /* Open a second descriptor, so that `directory` can still be read from its first entry. */
  if (!strip(spec, openat(directory, ".", O_RDONLY | O_CLOEXEC), "", found.st_uid, &left)) return 0;
  /*
   * Take back ownership of the directories, so that the run's user owns nothing. No symbolic link remains to redirect
   * these paths.
   */
  uid_t uid = geteuid();
  gid_t gid = getegid();
  if (fchown(directory, uid, gid) < 0 || fchmod(directory, 0700) < 0) return 0;
  for (char **entry = spec->entries; entry[0] != NULL && entry[1] != NULL; entry += 2) {
    if (!is_directory_entry(*entry)) continue;
    if (fchownat(directory, *entry, uid, gid, 0) < 0 || fchmodat(directory, *entry, 0700, 0) < 0) return 0;
  }
  return 1;
}
