/* The first process of a pod: keeps its namespaces until it is told to end. */
#include <signal.h>
#include <stddef.h>

int main(int count, char **arguments) {
  sigset_t ending;
  int received;

  /* Before an upgrade, kubeadm 1.34 runs it with `-v` as a job, which has to end. */
  (void)arguments;
  if (count > 1) return 0;
  /* The kernel then removes the orphans that this process inherits. */
  signal(SIGCHLD, SIG_IGN);
  sigemptyset(&ending);
  sigaddset(&ending, SIGINT);
  sigaddset(&ending, SIGTERM);
  sigprocmask(SIG_BLOCK, &ending, NULL);
  return sigwait(&ending, &received);
}
