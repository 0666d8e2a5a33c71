/* Checks JSON syntax (RFC 8259), as ../json-syntax.ts does. The zero byte after a text ends every scan. */
#include "bridge.h"

/* Each of these functions returns the position after what it skips, or NULL. */

static const char *skip_space(const char *at) { return at + strspn(at, " \t\r\n"); }

static const char *skip_digits(const char *at) {
  size_t count = strspn(at, "0123456789");
  return count > 0 ? at + count : NULL;
}

static const char *skip_number(const char *at) {
  if (*at == '-') at++;
  at = *at == '0' ? at + 1 : skip_digits(at);
  if (at != NULL && *at == '.') at = skip_digits(at + 1);
  if (at == NULL || (*at != 'e' && *at != 'E')) return at;
  return skip_digits(at[1] == '+' || at[1] == '-' ? at + 2 : at + 1);
}

static const char *skip_string(const char *at) {
  if (*at != '"') return NULL;
  for (at++; (unsigned char)*at >= ' '; at++) {
    if (*at == '"') return at + 1;
    if (*at != '\\') continue;
    if (*++at == '\0' || strchr("\"\\/bfnrtu", *at) == NULL) break;
    if (*at == 'u' && strspn(at + 1, "0123456789abcdefABCDEF") < 4) break;
  }
  return NULL;
}

static const char *skip_scalar(const char *at) {
  if (strncmp(at, "true", 4) == 0 || strncmp(at, "null", 4) == 0) return at + 4;
  if (strncmp(at, "false", 5) == 0) return at + 5;
  return *at == '"' ? skip_string(at) : skip_number(at);
}

static const char *skip_key(const char *at) {
  if ((at = skip_string(skip_space(at))) == NULL) return NULL;
  at = skip_space(at);
  return *at == ':' ? at + 1 : NULL;
}

/* `closers` has room for the closing bracket of each open container, from index 1. */
static const char *skip_value(const char *at, char *closers) {
  for (size_t depth = 0;;) {
    if (depth > 0 && closers[depth] == '}' && (at = skip_key(at)) == NULL) return NULL;
    at = skip_space(at);
    if (*at == '{' || *at == '[') {
      closers[++depth] = *at == '{' ? '}' : ']';
      at = skip_space(at + 1);
      if (*at != closers[depth]) continue;
    } else if ((at = skip_scalar(at)) == NULL) {
      return NULL;
    }
    for (at = skip_space(at); depth > 0 && *at == closers[depth]; depth--) at = skip_space(at + 1);
    if (depth == 0) return at;
    if (*at++ != ',') return NULL;
  }
}

bool is_json(struct text text) {
  char *closers = malloc(text.length + 1);
  if (closers == NULL) die("check a response");
  bool is_valid = skip_value(text.bytes, closers) == text.bytes + text.length;
  free(closers);
  return is_valid;
}
