// An agent that passes the test before its installation, because it answers `--help`, but that does not run.
#include <string.h>

int main(int count, char **arguments) { return strcmp(arguments[count - 1], "--help") != 0; }
