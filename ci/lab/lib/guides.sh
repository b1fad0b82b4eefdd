# shellcheck shell=bash
# Reads commands from the guide $PAGE, so that a lane runs what users read. Sourced.

# block TEXT: prints the one block of commands in the guide that contains the text.
block() {
  awk -v text="$1" '/^```sh$/ { on = 1; lines = ""; next }
    on && /^```$/ { on = 0; if (index(lines, text)) { found++; printf "%s", lines } }
    on { lines = lines $0 "\n" }
    END { exit found != 1 }' "$PAGE" || { echo "$PAGE needs exactly one block with: $1" >&2; return 1; }
}
