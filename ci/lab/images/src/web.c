// The lab's web server: answers each request on port 8080, and keeps connections of HTTP/1.1 open.
// A request has to arrive in one piece. After SIGTERM it goes on for three seconds, until no node sends to it any more.
// It sends datagrams back, and so it does with a header of the PROXY protocol.
#define _GNU_SOURCE
#include <netinet/in.h>
#include <signal.h>
#include <string.h>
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

static int answer(int client) {
  char request[2048];
  ssize_t size = read(client, request, sizeof request);
  if (size <= 0) return -1;
  if (request[0] == '\r') return send(client, request, size, MSG_NOSIGNAL);
  if (send(client, ANSWER, sizeof ANSWER - 1, MSG_NOSIGNAL) < 0) return -1;
  return memmem(request, size, "HTTP/1.0", 8) ? -1 : 0;
}

static void echo(int datagrams) {
  char text[2048];
  struct sockaddr from;
  socklen_t length = sizeof from;
  ssize_t size = recvfrom(datagrams, text, sizeof text, 0, &from, &length);
  if (size >= 0) sendto(datagrams, text, size, 0, &from, length);
}

int main(void) {
  struct sockaddr_in any = {.sin_family = AF_INET, .sin_port = htons(8080)};
  int listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0), poll = epoll_create1(0);
  if (bind(listener, (struct sockaddr *)&any, sizeof any) || listen(listener, 512)) return 1;
  int datagrams = socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK, 0);
  if (bind(datagrams, (struct sockaddr *)&any, sizeof any)) return 1;
  watch(poll, datagrams);
  signal(SIGTERM, stop);
  signal(SIGALRM, stop);
  watch(poll, listener);
  for (;;) {
    struct epoll_event event;
    if (epoll_wait(poll, &event, 1, -1) != 1) continue;
    int ready = event.data.fd;
    if (ready == listener)
      watch(poll, accept(listener, 0, 0));
    else if (ready == datagrams)
      echo(datagrams);
    else if (answer(ready) < 0)
      close(ready);
  }
}
