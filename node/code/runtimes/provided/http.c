/*
 * The part of HTTP/1.1 (RFC 9112) that runtime clients and servers use: keep-alive, chunked bodies, trailers and
 * 100-continue.
 */
#include "bridge.h"

#include <strings.h>

#define LINE_BYTES 1024

struct framing {
  size_t length;
  bool has_length, is_chunked, expects_continue, has_error_type;
};

/* Reads a line and truncates it to LINE_BYTES. An X-Ray error cause, for example, can be up to 1 MiB long. */
static bool read_line(FILE *in, char line[LINE_BYTES]) {
  size_t length = 0;
  for (int byte; (byte = getc_unlocked(in)) != '\n';) {
    if (byte == EOF) return false;
    if (byte != '\r' && length < LINE_BYTES - 1) line[length++] = byte;
  }
  line[length] = '\0';
  return true;
}

static bool read_fields(FILE *in, struct message *message, struct framing *framing) {
  for (char name[LINE_BYTES]; read_line(in, name);) {
    char *value = strchr(name, ':');
    if (value == NULL) return name[0] == '\0';
    *value++ = '\0';
    value += strspn(value, " \t");
    if (*value == '\0') continue;
    if (strcasecmp(name, "content-length") == 0) {
      framing->has_length = true;
      framing->length = strtoull(value, NULL, 10);
    } else if (strcasecmp(name, "transfer-encoding") == 0)
      framing->is_chunked = strcasestr(value, "chunked") != NULL;
    else if (strcasecmp(name, "content-type") == 0)
      snprintf(message->content_type, sizeof message->content_type, "%s", value);
    else if (strcasecmp(name, "lambda-runtime-function-response-mode") == 0)
      message->asks_to_stream = strcasecmp(value, "streaming") == 0;
    else if (strcasecmp(name, "expect") == 0) framing->expects_continue = true;
    else if (strcasecmp(name, "connection") == 0) message->wants_close |= strcasestr(value, "close") != NULL;
    else if (strcasecmp(name, "lambda-runtime-function-error-type") == 0) {
      framing->has_error_type = true;
      snprintf(message->error_type, sizeof message->error_type, "%s", value);
    }
  }
  return false;
}

static bool pass_bytes(FILE *in, struct message *message, size_t count) {
  char piece[MAX_CHUNK_BYTES];
  for (size_t length; count > 0; count -= length) {
    length = count < sizeof piece ? count : sizeof piece;
    if (fread(piece, 1, length, in) != length || !message->on_data(message, (struct text){piece, length})) return false;
  }
  return true;
}

/* Appends to the body. Bytes over the limit are read and dropped. */
static bool read_bytes(FILE *in, struct message *message, size_t count) {
  if (message->on_data != NULL) return pass_bytes(in, message, count);
  struct text *body = &message->body;
  message->is_too_large |= count > max_value_bytes - body->length;
  for (; message->is_too_large && count > 0; count--)
    if (getc_unlocked(in) == EOF) return false;
  if ((body->bytes = realloc(body->bytes, body->length + count + 1)) == NULL) die("store a response");
  if (fread(body->bytes + body->length, 1, count, in) != count) return false;
  body->length += count;
  body->bytes[body->length] = '\0';
  return true;
}

static bool read_chunks(FILE *in, struct message *message) {
  char line[LINE_BYTES];
  size_t count;
  do {
    if (!read_line(in, line) || sscanf(line, "%zx", &count) != 1 || !read_bytes(in, message, count)) return false;
  } while (count > 0 && read_line(in, line));
  struct framing trailers = {0};
  if (!read_fields(in, message, &trailers)) return false;
  message->has_failed = trailers.has_error_type;
  return true;
}

/* Reads one request. Returns false if the connection ended or does not carry HTTP. */
bool read_request(FILE *in, FILE *out, struct message *request, void (*on_head)(struct message *request)) {
  char line[LINE_BYTES], minor;
  struct framing framing = {0};
  if (!read_line(in, line) || sscanf(line, "%7s %511s HTTP/1.%c", request->method, request->path, &minor) != 3 ||
      !read_fields(in, request, &framing))
    return false;
  request->wants_close |= minor == '0';
  on_head(request);
  if (framing.expects_continue) {
    fputs("HTTP/1.1 100 Continue\r\n\r\n", out);
    fflush(out);
  }
  return framing.is_chunked ? read_chunks(in, request) : read_bytes(in, request, framing.length);
}

static bool read_until_end(FILE *in, struct message *message) {
  struct text *body = &message->body;
  message->wants_close = true;
  // Pages that are never written take no memory.
  if ((body->bytes = malloc(max_value_bytes + 2)) == NULL) die("store a response");
  body->length = fread(body->bytes, 1, max_value_bytes + 1, in);
  body->bytes[body->length] = '\0';
  message->is_too_large = body->length > max_value_bytes;
  return !ferror(in);
}

/* Reads the response to a POST. Returns false if the response is incomplete or is not HTTP. */
bool read_response(FILE *in, struct message *response) {
  char line[LINE_BYTES], minor;
  struct framing framing;
  do {
    framing = (struct framing){0};
    if (!read_line(in, line) || sscanf(line, "HTTP/1.%c %3d", &minor, &response->status) != 2 ||
        !read_fields(in, response, &framing))
      return false;
  } while (response->status < 200);
  response->wants_close |= minor == '0';
  if (response->status == 204 || response->status == 304) return read_bytes(in, response, 0);
  if (framing.is_chunked) return read_chunks(in, response);
  return framing.has_length ? read_bytes(in, response, framing.length) : read_until_end(in, response);
}

void respond(FILE *out, const char *status, const char *headers, struct text body) {
  fprintf(out, "HTTP/1.1 %s\r\nContent-Type: application/json\r\nContent-Length: %zu\r\n%s\r\n", status, body.length, headers);
  fwrite(body.bytes, 1, body.length, out);
  fflush(out);
}
