/* Fills and empties the run directory. All access is relative to a descriptor, so the program cannot redirect it. */
#include "launcher.h"

#include <dirent.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

/* A directory with this many entries or more is left to the daemon, which removes it as its owner. */
#define MAX_ENTRIES 64

int set_owner(int fd, const char *user) {
  if (user == NULL) return 0;
  char *rest;
  uid_t uid = (uid_t)strtoul(user, &rest, 10);
  return fchown(fd, uid, (gid_t)strtoul(rest + 1, NULL, 10));
}

static void create_entry(int directory, const char *name, const char *content, const char *user) {
  int is_directory = *name != 0 && name[strlen(name) - 1] == '/';
  if (is_directory) MUST(mkdirat(directory, name, 0700));
  int fd =
      openat(directory, name, O_CLOEXEC | (is_directory ? O_RDONLY | O_DIRECTORY : O_WRONLY | O_CREAT | O_EXCL), 0400);
  MUST(fd);
  for (ssize_t written; *content != 0; content += written) MUST(written = write(fd, content, strlen(content)));
  MUST(set_owner(fd, user));
  close(fd);
}

/*
 * Creates the entries, copies the program's file, and transfers the directory from the daemon to the program's user.
 */
void fill_directory(const struct spec *spec, int directory) {
  MUST(directory);
  for (char **entry = spec->entries; entry[0] != NULL && entry[1] != NULL; entry += 2)
    create_entry(directory, entry[0], entry[1], spec->user);
  struct stat found;
  int from = open(spec->file, O_RDONLY | O_CLOEXEC);
  MUST(from);
  MUST(fstat(from, &found));
  int to = openat(directory, spec->name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0700);
  MUST(to);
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
  MUST(set_owner(directory, spec->user));
  close(from);
  close(to);
}

/* Removes fewer than `*left` entries. Follows no link, enters only directories of `owner`, closes `directory`. */
static int remove_entries(int directory, uid_t owner, int *left) {
  struct stat found;
  DIR *entries = fstat(directory, &found) == 0 && found.st_uid == owner ? fdopendir(directory) : NULL;
  if (entries == NULL) {
    close(directory);
    return 0;
  }
  for (struct dirent *entry; *left > 0 && (entry = readdir(entries)) != NULL;) {
    const char *name = entry->d_name;
    if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0) continue;
    --*left;
    if (unlinkat(directory, name, entry->d_type == DT_DIR ? AT_REMOVEDIR : 0) == 0) continue;
    int child = errno == EBUSY ? -1 : openat(directory, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (child < 0 || !remove_entries(child, owner, left) || unlinkat(directory, name, AT_REMOVEDIR) < 0) *left = 0;
  }
  closedir(entries);
  return *left > 0;
}

/* Empties a directory that has few entries, and returns whether it is now empty. Closes the descriptor. */
int empty_directory(int directory) {
  struct stat found;
  int left = MAX_ENTRIES;
  return fstat(directory, &found) == 0 && remove_entries(directory, found.st_uid, &left);
}
