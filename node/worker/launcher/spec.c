/* Parses the body of an `s` frame, which `startFrames` in frames.ts encodes. */
#include "runs.h"

#include <stdlib.h>
#include <string.h>

#define MAX_WORDS 65536

/*
 * Returns the next item with this letter from `*at` on, or null. An item consists of a letter, a 4-byte length, that
 * many bytes, and a NUL that the length does not count.
 */
static char *next_item(char letter, char **at, char *end, uint32_t *length) {
  while (end - *at >= 6) {
    char *item = *at;
    memcpy(length, item + 1, 4);
    if (*length > (size_t)(end - item) - 6) return NULL;
    *at = item + 6 + *length;
    if (*item == letter) return item + 5;
  }
  return NULL;
}

char *item_of(char letter, char *frame, char *end) {
  uint32_t length;
  return next_item(letter, &frame, end, &length);
}

/*
 * Returns all items with this letter as a null-terminated array, or null if there are too many. The arrays share one
 * buffer, which the letter `a` resets.
 */
static char **items_of(char letter, char *frame, char *end) {
  static char *words[MAX_WORDS];
  static size_t used;
  if (letter == 'a') used = 0;
  char **first = words + used;
  uint32_t length;
  for (char *item; used < MAX_WORDS && (item = next_item(letter, &frame, end, &length)) != NULL;) words[used++] = item;
  if (used == MAX_WORDS) return NULL;
  words[used++] = NULL;
  return first;
}

int parse_spec(struct spec *spec, char *frame, char *end) {
  *spec = (struct spec){
      .arguments = items_of('a', frame, end),
      .environment = items_of('e', frame, end),
      .view = items_of('v', frame, end),
      .entries = items_of('E', frame, end),
      .template = -1,
      .network = -1,
      .directory = item_of('d', frame, end),
      .cwd = item_of('D', frame, end),
      .file = item_of('t', frame, end),
      .name = item_of('n', frame, end),
      .counts = item_of('m', frame, end),
      .is_removed = item_of('r', frame, end),
      .group = item_of('g', frame, end),
      .user = item_of('u', frame, end),
      .cpus = item_of('c', frame, end),
      .limits = item_of('l', frame, end),
      .private_port = item_of('P', frame, end),
      .is_confined = item_of('C', frame, end),
      .dialer_path = item_of('S', frame, end),
      .api_port = item_of('I', frame, end),
      .api_path = item_of('J', frame, end),
      .is_held = item_of('h', frame, end),
      .is_warm = item_of('w', frame, end),
      .is_resident = item_of('R', frame, end),
  };
  char *shared = item_of('b', frame, end);
  if (shared != NULL) spec->shared = atoi(shared);
  uint32_t length = 0;
  char *filter = next_item('f', &frame, end, &length);
  if (filter != NULL)
    spec->filter = (struct sock_fprog){(unsigned short)(length / sizeof(struct sock_filter)),
                                       (struct sock_filter *)(void *)filter};
  if (spec->file != NULL && spec->name == NULL) return 0;
  return spec->view != NULL && spec->entries != NULL && spec->arguments[0] != NULL && spec->directory != NULL;
}
