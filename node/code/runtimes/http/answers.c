/* Answers the launcher's dialer, which connects gateways to the server (node/worker/launcher/dialer.c). */
#include "server.h"

static struct answer answer_to(struct question question) {
  struct listener server;
  switch (question.topic) {
  case LOCATE:
  case LOCATE_AND_COUNT:
    if (!locate(&server)) return (struct answer){0};
    return (struct answer){.is_yes = true,
                           .is_ipv6 = server.is_ipv6,
                           .is_wildcard = server.is_wildcard,
                           .is_private = is_port_private(),
                           .port = server.port,
                           .inode = server.inode,
                           .aborts = question.topic == LOCATE ? -1 : count_aborts()};
  case REFUSAL: retire(); return (struct answer){.is_yes = has_taken_request()};
  case WAS_NEVER_ACCEPTED: return (struct answer){.is_yes = was_never_accepted(question.aborts)};
  default: count_request(question.topic == TAKEN ? 1 : -1); return (struct answer){0};
  }
}

static void tell(struct answer answer) { send(DIALER_FD, &answer, sizeof answer, MSG_NOSIGNAL); }

static void *answer_questions(void *unused) {
  for (struct question question;;) {
    ssize_t length = recv(DIALER_FD, &question, sizeof question, 0);
    if (length == sizeof question) tell(answer_to(question));
    else if (length >= 0 || errno != EINTR) break;
  }
  count_exchange(-1);
  retire();
  return unused;
}

void serve_dialer(void) {
  count_exchange(1);
  start_thread(answer_questions, NULL);
}

void dismiss_dialer(void) { tell((struct answer){.is_exit = true}); }
