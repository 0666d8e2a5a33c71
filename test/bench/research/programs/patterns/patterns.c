/*
 * Resident programs with simple access patterns, several of whose footprints mislead: patterns KIND WORK KIB.
 * WORK is the number of arithmetic steps per cache line. The calls are between the markers of onepass.c.
 */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

enum { LINE = 8, PAGE = 512, HUGE_PAGE = 512 * PAGE }; /* In words. */

static volatile uint64_t sink;
static uint64_t state = 1;
static int work;

static size_t below(size_t bound) {
  state = state * 6364136223846793005u + 1442695040888963407u;
  return (state >> 32) * bound >> 32;
}

static inline void use(uint64_t value) {
  for (int step = 0; step < work; step++) value = (value ^ (value >> 7)) + step;
  sink = value;
}

static uint64_t *filled(size_t words, int is_huge) {
  uint64_t *data = mmap(NULL, 8 * words, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (data == MAP_FAILED) exit(1);
  madvise(data, 8 * words, is_huge ? MADV_HUGEPAGE : MADV_NOHUGEPAGE);
  for (size_t at = 0; at < words; at += LINE) data[at] = at;
  return data;
}

static void scan(const uint64_t *data, size_t words, size_t stride) {
  for (size_t at = 0; at < words; at += stride) use(data[at]);
}

static void call(const char *kind, uint64_t *data, size_t words) {
  size_t lines = words / LINE;
  if (strstr(kind, "scan")) scan(data, words, LINE);
  if (strstr(kind, "sparse")) scan(data, words, PAGE + LINE);
  if (strstr(kind, "copy"))
    for (size_t at = 0; at < words / 2; at += LINE) memcpy(data + words / 2 + at, data + at, 8 * LINE);
  if (strstr(kind, "random"))
    for (size_t i = 0; i < 2 * lines; i++) use(data[LINE * below(lines)]);
  if (strstr(kind, "skewed"))
    for (size_t i = 0; i < 2 * lines; i++) use(data[LINE * below(i % 32 ? lines / 16 : lines)]);
  if (strstr(kind, "slices"))
    for (size_t at = 0; at + HUGE_PAGE / 32 <= words; at += HUGE_PAGE) scan(data + at, HUGE_PAGE / 32, LINE);
  if (strstr(kind, "fresh")) {
    uint64_t *own = filled(words, strstr(kind, "huge") != NULL);
    scan(own, words, LINE);
    munmap(own, 8 * words);
  }
  if (strstr(kind, "idle"))
    for (int lap = 0; lap < 100; lap++) scan(data, 16 * PAGE, LINE);
}

int main(int argc, char **argv) {
  if (argc != 4) return 2;
  work = atoi(argv[2]);
  size_t words = 128 * strtoul(argv[3], NULL, 10);
  uint64_t *data = filled(words, strstr(argv[1], "huge") != NULL);
  for (int i = 0; i < 2; i++) {
    fsync(0x7f5c0001);
    call(argv[1], data, words);
    fsync(0x7f5c0002);
  }
  if (getenv("ENDLESS") == NULL) return 0;
  if (write(3, "warm", 4) < 0) return 1;
  for (;;) call(argv[1], data, words);
}
