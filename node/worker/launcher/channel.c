/* Reads and writes the socket to the daemon. */
#include "runs.h"

#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* Reads exactly `length` bytes from the daemon. Returns false at the end of the stream. */
int read_all(void *buffer, size_t length) {
  for (size_t done = 0; done < length;) {
    ssize_t count = read(CHANNEL_FD, (char *)buffer + done, length - done);
    if (count < 0 && errno == EINTR) continue;
    if (count <= 0) return 0;
    done += (size_t)count;
  }
  return 1;
}

/* Blocks until the frame is sent. This cannot deadlock, because the daemon always reads. */
void send_frame(uint32_t id, char kind, const void *body, size_t length) {
  uint32_t rest = (uint32_t)(5 + length);
  char head[9];
  memcpy(head, &rest, 4);
  memcpy(head + 4, &id, 4);
  head[8] = kind;
  struct iovec parts[2] = {{head, sizeof head}, {(void *)body, length}};
  struct msghdr message = {.msg_iov = parts, .msg_iovlen = 2};
  for (size_t left = sizeof head + length; left > 0;) {
    ssize_t sent = sendmsg(CHANNEL_FD, &message, MSG_NOSIGNAL);
    if (sent < 0 && errno == EINTR) continue;
    if (sent < 0) shut_down();
    left -= (size_t)sent;
    for (int i = 0; i < 2; i++) {
      size_t taken = (size_t)sent < parts[i].iov_len ? (size_t)sent : parts[i].iov_len;
      parts[i].iov_base = (char *)parts[i].iov_base + taken;
      parts[i].iov_len -= taken;
      sent -= (ssize_t)taken;
    }
  }
}

/* Tells the daemon that a program failed to start. `path` is the file that caused the error, or null. */
void send_start_failure(uint32_t id, enum step failed, int32_t code, const char *path) {
  char body[5 + PATH_MAX] = {(char)failed};
  size_t length = path == NULL ? 0 : strnlen(path, PATH_MAX);
  memcpy(body + 1, &code, sizeof code);
  if (length > 0) memcpy(body + 5, path, length);
  send_frame(id, 'x', body, 5 + length);
}
