// The cheapest real backend: it keeps connections open, and answers each request without a body at once.
// Its argument is the port of the census, to which it stays connected as long as it lives.
#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

static const char ANSWER[] = "HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok";

static struct sockaddr_in loopback(const char *port) {
  return (struct sockaddr_in){AF_INET, htons(atoi(port)), {htonl(INADDR_LOOPBACK)}};
}

static void watch(int poll, int socket) {
  epoll_ctl(poll, EPOLL_CTL_ADD, socket, &(struct epoll_event){.events = EPOLLIN, .data.fd = socket});
}

int main(int count, char **words) {
  if (count < 2) return 2;
  int one = 1, poll = epoll_create1(0), census = socket(AF_INET, SOCK_STREAM, 0), server = socket(AF_INET, SOCK_STREAM, 0);
  struct sockaddr_in counter = loopback(words[1]), own = loopback(getenv("PORT0"));
  if (connect(census, (struct sockaddr *)&counter, sizeof counter) != 0) return 1;
  setsockopt(server, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one);
  if (bind(server, (struct sockaddr *)&own, sizeof own) != 0 || listen(server, 4096) != 0) return 1;
  watch(poll, server);
  for (;;) {
    struct epoll_event events[64];
    char request[8192];
    for (int left = epoll_wait(poll, events, 64, -1); left-- > 0;) {
      int ready = events[left].data.fd;
      // On the loopback interface, the head of a request arrives in one piece.
      if (ready == server) watch(poll, accept(server, NULL, NULL));
      else if (read(ready, request, sizeof request) <= 0 || send(ready, ANSWER, strlen(ANSWER), MSG_NOSIGNAL) < 0) close(ready);
    }
  }
}
