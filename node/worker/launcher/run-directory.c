/*
 * Fills and empties the run directory. All access is relative to a descriptor, so the program cannot redirect an
 * access to another path.
 */
#include "launcher.h"

#include <fcntl.h>
#include <linux/fs.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

/*
 * The launcher does not delete a directory with this many entries or more. The daemon deletes such a directory
 * instead, acting as the directory's owner.
 */
#define MAX_ENTRIES 64

static int set_owner_at(int directory, const char *name, const char *user) {
  if (user == NULL) return 0;
  char *rest;
  uid_t uid = (uid_t)strtoul(user, &rest, 10);
  return fchownat(directory, name, uid, (gid_t)strtoul(rest + 1, NULL, 10), AT_EMPTY_PATH | AT_SYMLINK_NOFOLLOW);
}

int set_owner(int fd, const char *user) { return set_owner_at(fd, "", user); }

/* Creates the run directory, and opens it. */
int create_directory(const struct spec *spec) {
  MUST_AT(spec->directory, mkdir(spec->directory, 0700));
  return open(spec->directory, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
}

/* `kind` is the first letter of "directory", "link", "program" or "file". */
static void create_entry(int directory, char kind, const char *name, const char *content) {
  if (kind == 'd' || kind == 'l') {
    MUST_AT(name, kind == 'd' ? mkdirat(directory, name, 0700) : symlinkat(content, directory, name));
    return;
  }
  int fd = openat(directory, name, O_CLOEXEC | O_WRONLY | O_CREAT | O_EXCL, kind == 'p' ? 0500 : 0400);
  MUST_AT(name, fd);
  for (ssize_t written; *content != 0; content += written) MUST(written = write(fd, content, strlen(content)));
  close(fd);
}

static void copy_program(const struct spec *spec, int directory) {
  struct stat found;
  int from = open(spec->file, O_RDONLY | O_CLOEXEC);
  MUST_AT(spec->file, from);
  MUST(fstat(from, &found));
  int to = openat(directory, spec->name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0700);
  MUST_AT(spec->name, to);
  /* Share the blocks (reflink) if the file system supports it, and copy them otherwise. */
  if (ioctl(to, FICLONE, from) < 0)
    for (off_t left = found.st_size; left > 0;) {
      ssize_t sent = sendfile(to, from, NULL, (size_t)left);
      MUST(sent);
      if (sent == 0) break;
      left -= sent;
    }
  MUST(fchmod(to, 0700));
  MUST(set_owner(to, spec->user));
  close(from);
  close(to);
}

/*
 * Creates the entries, copies the program's file, and transfers the directory from the daemon to the program's user.
 */
void fill_directory(const struct spec *spec, int directory) {
  MUST_AT(spec->directory, directory);
  for (char **entry = spec->entries; entry[0] != NULL && entry[0][0] != 0 && entry[1] != NULL; entry += 2) {
    create_entry(directory, entry[0][0], entry[0] + 1, entry[1]);
    MUST(set_owner_at(directory, entry[0] + 1, spec->user));
  }
  if (spec->file != NULL) copy_program(spec, directory);
  MUST(set_owner(directory, spec->user));
}

static int remove_entries(int directory, uid_t owner, int *left);

/*
 * Removes a file or a directory tree, and returns whether it is gone.
 * Removed directories are left open, so the file system frees their blocks only when this process exits, after the
 * result has been sent. Freeing blocks is most of the cost of a removal, and waits for the disk if the file system
 * discards freed blocks.
 */
static int remove_entry(int directory, const struct dirent *entry, uid_t owner, int *left) {
  const char *name = entry->d_name;
  if (entry->d_type != DT_DIR && unlinkat(directory, name, 0) == 0) return 1;
  int child = openat(directory, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
  if (unlinkat(directory, name, AT_REMOVEDIR) == 0) return 1;
  if (errno == EBUSY || child < 0) return 0;
  return remove_entries(child, owner, left) && unlinkat(directory, name, AT_REMOVEDIR) == 0;
}

/*
 * Removes the entries of a directory, and decrements `*left` for each. Fails when `*left` reaches 0. Follows no
 * symbolic link, and enters only directories that belong to `owner`.
 */
static int remove_entries(int directory, uid_t owner, int *left) {
  struct stat found;
  DIR *entries = fstat(directory, &found) == 0 && found.st_uid == owner ? fdopendir(directory) : NULL;
  if (entries == NULL) return 0;
  for (struct dirent *entry; (entry = readdir(entries)) != NULL;) {
    if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0) continue;
    if (--*left <= 0 || !remove_entry(directory, entry, owner, left)) return 0;
  }
  return 1;
}

/* Empties a directory that has few entries, and returns whether it is now empty. Call this just before exiting. */
int empty_directory(int directory) {
  struct stat found;
  int left = MAX_ENTRIES;
  return fstat(directory, &found) == 0 && remove_entries(directory, found.st_uid, &left);
}
