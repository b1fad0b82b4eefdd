// The lab's web server: answers each request on port 8080, and keeps connections open. A request has to arrive
// in one piece. After SIGTERM it goes on for three seconds, until no node sends to it any more.
#include <netinet/in.h>
#include <signal.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

static const char ANSWER[] = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n";

static void stop(int number) {
  if (number == SIGALRM) _exit(0);
  alarm(3);
}

static void watch(int poll, int socket) {
  struct epoll_event event = {.events = EPOLLIN, .data.fd = socket};
  epoll_ctl(poll, EPOLL_CTL_ADD, socket, &event);
}

int main(void) {
  struct sockaddr_in any = {.sin_family = AF_INET, .sin_port = htons(8080)};
  int listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0), poll = epoll_create1(0);
  if (bind(listener, (struct sockaddr *)&any, sizeof any) || listen(listener, 512)) return 1;
  signal(SIGTERM, stop);
  signal(SIGALRM, stop);
  watch(poll, listener);
  for (;;) {
    struct epoll_event event;
    char request[2048];
    if (epoll_wait(poll, &event, 1, -1) != 1) continue;
    int ready = event.data.fd;
    if (ready == listener)
      watch(poll, accept(listener, 0, 0));
    else if (read(ready, request, sizeof request) <= 0 || send(ready, ANSWER, sizeof ANSWER - 1, MSG_NOSIGNAL) < 0)
      close(ready);
  }
}
