/*
 * Two modes that move a frozen program's memory to swap and back. Both block on the disk, which the daemon must not.
 *
 * `launcher --page-out CGROUP [--list]` reclaims the memory of that cgroup (cgroup-v2.rst). With `--list`, it first
 * prints the pages that are in memory (pagemap.rst). `launcher --prefetch` reads such lists from its standard input,
 * and asks the kernel to read those pages again (process_madvise(2)).
 *
 * A list has a `struct head` for each process, followed by its ranges. A range is the number of its first page times
 * 65,536, plus its number of pages.
 */
#include "launcher.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#ifndef SYS_pidfd_open
#define SYS_pidfd_open 434
#endif
#ifndef SYS_process_madvise
#define SYS_process_madvise 440
#endif

struct head {
  uint32_t pid, ranges;
};

/* The program is untrusted, and may have any number of processes and terabytes of mappings. */
#define MAX_PROCESSES 64
#define MAX_RANGES 16384
#define MAX_SCANNED_PAGES (16 << 20)
#define MAX_RANGE_PAGES 0xffff
#define BATCH 512

/* A small step ends soon after a signal, and takes few file pages with the last anonymous ones. */
#define STEP "4M"
#define NEGLIGIBLE_BYTES (256 << 10)
/* Pages are freed only once they are written. A step that finds none is repeated for this long. */
#define RETRY_US 20000
#define MAX_RETRIES 100

static uint64_t ranges[MAX_RANGES];
static uint32_t range_count, ranges_left = MAX_RANGES;
static uint64_t pages_left = MAX_SCANNED_PAGES;

static void add_page(uint64_t page) {
  uint64_t last = range_count == 0 ? 0 : ranges[range_count - 1];
  uint64_t length = last & MAX_RANGE_PAGES;
  if (length > 0 && length < MAX_RANGE_PAGES && (last >> 16) + length == page) ranges[range_count - 1]++;
  else if (range_count < ranges_left) ranges[range_count++] = page << 16 | 1;
}

static void scan_mapping(int pagemap, uint64_t page, uint64_t end) {
  uint64_t entries[BATCH];
  while (page < end && pages_left >= BATCH) {
    size_t wanted = end - page < BATCH ? end - page : BATCH;
    ssize_t count = pread(pagemap, entries, wanted * sizeof *entries, (off_t)(page * sizeof *entries)) / 8;
    if (count <= 0) return;
    pages_left -= (uint64_t)count;
    for (ssize_t i = 0; i < count; i++, page++)
      if (entries[i] >> 63) add_page(page);
  }
}

static void list_process(uint32_t pid) {
  char path[64], *line = NULL;
  snprintf(path, sizeof path, "/proc/%u/pagemap", pid);
  int pagemap = open(path, O_RDONLY);
  snprintf(path, sizeof path, "/proc/%u/smaps", pid);
  FILE *mappings = fopen(path, "r");
  unsigned long long start = 0, end = 0, first, second, page_bytes = (unsigned long long)getpagesize();
  range_count = 0;
  for (size_t size = 0; pagemap >= 0 && mappings != NULL && getline(&line, &size, mappings) > 0;) {
    if (sscanf(line, "%llx-%llx", &first, &second) == 2) start = first, end = second;
    else if (sscanf(line, "Rss: %llu", &first) == 1 && first > 0)
      scan_mapping(pagemap, start / page_bytes, end / page_bytes);
  }
  free(line);
  if (mappings != NULL) fclose(mappings);
  if (pagemap >= 0) close(pagemap);
  if (range_count == 0) return;
  ranges_left -= range_count;
  fwrite(&(struct head){pid, range_count}, sizeof(struct head), 1, stdout);
  fwrite(ranges, sizeof *ranges, range_count, stdout);
}

static long long anonymous_bytes(void) {
  char text[8192];
  if (!read_text("memory.stat", text, sizeof text)) return 0;
  long long bytes = 0;
  for (const char *at = text; (at = strstr(at, "\nactive_anon ")) != NULL; at++) bytes += atoll(strchr(at, ' '));
  for (const char *at = text; (at = strstr(at, "\ninactive_anon ")) != NULL; at++) bytes += atoll(strchr(at, ' '));
  return bytes;
}

int page_out(const char *cgroup, int lists) {
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  int reclaim = chdir(cgroup) < 0 ? -1 : open("memory.reclaim", O_WRONLY);
  FILE *members = reclaim < 0 ? NULL : fopen("cgroup.procs", "r");
  if (members == NULL) return perror(cgroup), 1;
  uint32_t pid;
  for (int count = 0; lists && count < MAX_PROCESSES && fscanf(members, "%u", &pid) == 1; count++) list_process(pid);
  if (fflush(stdout) != 0) return 1;
  long long least = anonymous_bytes();
  for (int retries = 0; least > NEGLIGIBLE_BYTES && retries < MAX_RETRIES;) {
    int has_freed = write(reclaim, STEP, sizeof STEP - 1) > 0;
    if (!has_freed && errno != EAGAIN) return perror("memory.reclaim"), 1;
    long long bytes = anonymous_bytes();
    if (has_freed || bytes < least) retries = 0;
    else retries++, usleep(RETRY_US);
    if (bytes < least) least = bytes;
  }
  return 0;
}

static void prefetch_process(struct head head) {
  int process = (int)syscall(SYS_pidfd_open, head.pid, 0);
  uint64_t page_bytes = (uint64_t)getpagesize();
  struct iovec batch[BATCH];
  for (uint32_t done = 0, count; process >= 0 && done < head.ranges; done += count) {
    for (count = 0; count < BATCH && done + count < head.ranges; count++) {
      uint64_t range = ranges[done + count];
      batch[count] = (struct iovec){(void *)((range >> 16) * page_bytes), (range & MAX_RANGE_PAGES) * page_bytes};
    }
    /* The process runs already. If it has unmapped a range, the rest of the batch is read by its own faults. */
    syscall(SYS_process_madvise, process, batch, count, MADV_WILLNEED, 0);
  }
}

/* Each process gets a child, so that one slow disk read or one locked address space delays no other wake. */
int prefetch_pages(void) {
  signal(SIGCHLD, SIG_IGN);
  for (struct head head; fread(&head, sizeof head, 1, stdin) == 1;) {
    if (head.ranges > MAX_RANGES || fread(ranges, sizeof *ranges, head.ranges, stdin) != head.ranges) return 1;
    if (fork() != 0) continue;
    prefetch_process(head);
    _exit(0);
  }
  return 0;
}
