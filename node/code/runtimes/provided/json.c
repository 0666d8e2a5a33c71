/* Encodes the bodies of response frames. The node validates values again, and parses error documents. */
#include "bridge.h"

/* Chosen so that a document fits in a 256 KiB exception frame even if escaping turns every byte into six. */
#define MAX_DOCUMENT_BYTES (40 * 1024)

static FILE *open_text(struct text *text) {
  FILE *out = open_memstream(&text->bytes, &text->length);
  if (out == NULL) die("encode a response");
  return out;
}

static void close_text(FILE *out) {
  if (ferror(out) || fclose(out) != 0) die("encode a response");
}

/* With `as_bytes`, each byte becomes one character, so the result is valid even if the input is not UTF-8. */
static void write_string(FILE *out, const char *bytes, size_t length, bool as_bytes) {
  putc('"', out);
  for (size_t at = 0; at < length; at++) {
    unsigned char byte = bytes[at];
    if (byte < ' ' || (as_bytes && byte > '~')) fprintf(out, "\\u%04x", byte);
    else if (byte == '"' || byte == '\\') fprintf(out, "\\%c", byte);
    else putc(byte, out);
  }
  putc('"', out);
}

/*
 * Encodes a response as JSON. Lambda accepts any response, so text that is not JSON becomes a JSON string, and an
 * empty response becomes null.
 */
struct text encode_value(struct text response) {
  struct text value;
  FILE *out = open_text(&value);
  if (response.length == 0) fputs("null", out);
  else if (is_json(response)) fwrite(response.bytes, 1, response.length, out);
  else write_string(out, response.bytes, response.length, false);
  close_text(out);
  return value;
}

/* Encodes the body of an exception frame, which error-document.ts parses. */
struct text encode_error(const char *type, const char *document) {
  struct text error;
  FILE *out = open_text(&error);
  fputs("{\"type\":", out);
  write_string(out, type, strlen(type), true);
  fputs(",\"document\":", out);
  write_string(out, document, strnlen(document, MAX_DOCUMENT_BYTES), true);
  putc('}', out);
  close_text(out);
  return error;
}
