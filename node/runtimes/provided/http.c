/* The part of HTTP/1.1 (RFC 9112) that runtime clients use: keep-alive, chunked bodies, trailers and 100-continue. */
#include "bridge.h"

#include <strings.h>

#define LINE_BYTES 1024

struct framing {
  size_t length;
  bool is_chunked, expects_continue, has_error_type;
};

/* Truncates a longer line, such as an X-Ray error cause of up to 1 MiB. */
static bool read_line(FILE *in, char line[LINE_BYTES]) {
  size_t length = 0;
  for (int byte; (byte = getc_unlocked(in)) != '\n';) {
    if (byte == EOF) return false;
    if (byte != '\r' && length < LINE_BYTES - 1) line[length++] = byte;
  }
  line[length] = '\0';
  return true;
}

static bool read_fields(FILE *in, struct request *request, struct framing *framing) {
  for (char name[LINE_BYTES]; read_line(in, name);) {
    char *value = strchr(name, ':');
    if (value == NULL) return name[0] == '\0';
    *value++ = '\0';
    value += strspn(value, " \t");
    if (*value == '\0') continue;
    if (strcasecmp(name, "content-length") == 0) framing->length = strtoull(value, NULL, 10);
    else if (strcasecmp(name, "transfer-encoding") == 0) framing->is_chunked = strcasestr(value, "chunked") != NULL;
    else if (strcasecmp(name, "expect") == 0) framing->expects_continue = true;
    else if (strcasecmp(name, "connection") == 0) request->wants_close |= strcasestr(value, "close") != NULL;
    else if (strcasecmp(name, "lambda-runtime-function-error-type") == 0) {
      framing->has_error_type = true;
      snprintf(request->error_type, sizeof request->error_type, "%s", value);
    }
  }
  return false;
}

/* Appends to the body. Bytes over the limit are read and dropped. */
static bool read_bytes(FILE *in, struct request *request, size_t count) {
  struct text *body = &request->body;
  request->is_too_large |= count > max_value_bytes - body->length;
  for (; request->is_too_large && count > 0; count--)
    if (getc_unlocked(in) == EOF) return false;
  if ((body->bytes = realloc(body->bytes, body->length + count + 1)) == NULL) die("store a response");
  if (fread(body->bytes + body->length, 1, count, in) != count) return false;
  body->length += count;
  body->bytes[body->length] = '\0';
  return true;
}

static bool read_chunks(FILE *in, struct request *request) {
  char line[LINE_BYTES];
  size_t count;
  do {
    if (!read_line(in, line) || sscanf(line, "%zx", &count) != 1 || !read_bytes(in, request, count)) return false;
  } while (count > 0 && read_line(in, line));
  struct framing trailers = {0};
  if (!read_fields(in, request, &trailers)) return false;
  request->has_failed = trailers.has_error_type;
  return true;
}

/* False: the connection ended, or it does not carry HTTP. */
bool read_request(FILE *in, FILE *out, struct request *request) {
  char line[LINE_BYTES], minor;
  struct framing framing = {0};
  if (!read_line(in, line) || sscanf(line, "%7s %511s HTTP/1.%c", request->method, request->path, &minor) != 3 ||
      !read_fields(in, request, &framing))
    return false;
  request->wants_close |= minor == '0';
  if (framing.expects_continue) {
    fputs("HTTP/1.1 100 Continue\r\n\r\n", out);
    fflush(out);
  }
  return framing.is_chunked ? read_chunks(in, request) : read_bytes(in, request, framing.length);
}

void respond(FILE *out, const char *status, const char *headers, struct text body) {
  fprintf(out, "HTTP/1.1 %s\r\nContent-Type: application/json\r\nContent-Length: %zu\r\n%s\r\n", status, body.length, headers);
  fwrite(body.bytes, 1, body.length, out);
  fflush(out);
}
