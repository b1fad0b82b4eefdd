/* The first process of a pod: keeps its namespaces until it is told to end. */
#include <signal.h>
#include <stddef.h>

int main(void) {
  sigset_t ending;
  int received;

  /* The kernel then removes the orphans that this process inherits. */
  signal(SIGCHLD, SIG_IGN);
  sigemptyset(&ending);
  sigaddset(&ending, SIGINT);
  sigaddset(&ending, SIGTERM);
  sigprocmask(SIG_BLOCK, &ending, NULL);
  return sigwait(&ending, &received);
}
