/**
 * A static program for test images that reports its environment. With the argument `serve`, it sends the report in
 * response to HTTP requests on PORT. Otherwise it prints the report once.
 */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

const SOURCE = String.raw`
#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
static void report(FILE *out, const char *argument) {
  char cwd[256], data[64] = "";
  FILE *file = fopen(argument[0] == '/' ? argument : "data", "r");
  if (file != NULL) fgets(data, sizeof data, file), fclose(file);
  int is_read_only = fopen("/new", "w") == NULL && errno == EROFS;
  fprintf(out, "{\"cwd\":\"%s\",\"data\":\"%s\",\"argument\":\"%s\",\"level\":\"%s\",\"port\":\"%s\",", getcwd(cwd, sizeof cwd),
          data, argument, getenv("LEVEL") ?: "", getenv("PORT") ?: "");
  fprintf(out, "\"uid\":%d,\"isReadOnly\":%d,\"hasTmp\":%d,\"seesNode\":%d}", getuid(), is_read_only, access("/tmp", W_OK) == 0,
          access("/usr/lib", F_OK) == 0 || access("/.fsched/outside/usr", F_OK) == 0);
}
int main(int count, char **words) {
  if (strcmp(words[count - 1], "serve") != 0) return report(stdout, words[count - 1]), 0;
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(atoi(getenv("PORT"))), .sin_addr = {htonl(INADDR_LOOPBACK)}};
  int listener = socket(AF_INET, SOCK_STREAM, 0);
  if (bind(listener, (struct sockaddr *)&address, sizeof address) != 0 || listen(listener, 16) != 0) return perror("listen"), 1;
  for (char request[65536];;) {
    int client = accept(listener, NULL, NULL);
    FILE *out = fdopen(client, "w");
    if (read(client, request, sizeof request) > 0) {
      fputs("HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nConnection: close\r\n\r\n", out);
      report(out, "serve");
      fflush(out);
      shutdown(client, SHUT_WR);
      while (read(client, request, sizeof request) > 0) continue;
    }
    fclose(out);
  }
}
`;

/** Compiles the program to `directory`/probe, and returns the bytes of the executable. */
export function compileImageProgram(directory: string): Buffer {
  const path = join(directory, 'probe');
  execFileSync('cc', ['-static', '-s', '-w', '-xc', '-o', path, '-'], { input: SOURCE });
  return readFileSync(path);
}
