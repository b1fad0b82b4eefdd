# For GitLab: a job that says in each merge request which failures the cluster of a manifest or a dump survives.
#
#   include:
#     - remote: https://raw.githubusercontent.com/quorate/quorate/v0.1.0/ci/gitlab.yml
#       inputs: { manifest: shop.yaml }
#
# Results are in the job's log, as tests of the merge request, and in its artifacts. With the variable
# QUORATE_TOKEN, a project access token with the scope `api`, they are also a note of the merge request.
# `ci/gate/check` runs the job's script on this machine.
spec:
  inputs:
    manifest:
      description: The manifest, as a path in the repository. Set either this or `dump`
      default: ""
    dump:
      description: A dump of an existing cluster, as the path of a file or a directory
      default: ""
    overlay:
      description: Files or directories with rendered objects that are laid over the dump, one on each line
      default: ""
    baseline:
      description: A file with accepted findings; only findings that are new or worse then fail the check
      default: ""
    fail-on-unknown:
      description: Whether to fail if Quorate does not understand a part of the input
      default: "true"
    arguments:
      description: Additional arguments for `quorate chaos`, such as `--seeds 20`, or scenarios
      default: ""
    fail-on-irreversible:
      description: Whether to fail if the change cannot be compared or undone, is refused, does not finish, or misses an objective
      default: "false"
    stage:
      default: test
    image:
      description: An image with git, curl and tar
      default: buildpack-deps:stable-scm
    release:
      description: The URL of the release archives; in an air-gapped network, the URL of your mirror
      default: https://github.com/quorate/quorate/releases/download/v0.1.0
    archive:
      default: quorate-0.1.0-linux
---
quorate:
  stage: $[[ inputs.stage ]]
  image: $[[ inputs.image ]]
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
    - if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
  variables:
    MANIFEST: $[[ inputs.manifest ]]
    DUMP: $[[ inputs.dump ]]
    OVERLAY: $[[ inputs.overlay ]]
    BASELINE: $[[ inputs.baseline ]]
    FAIL_ON_UNKNOWN: $[[ inputs.fail-on-unknown ]]
    ARGUMENTS: $[[ inputs.arguments ]]
    STRICT: $[[ inputs.fail-on-irreversible ]]
    RELEASE: $[[ inputs.release ]]
    ARCHIVE: $[[ inputs.archive ]]
    REPORTS: quorate-reports
  before_script:
    - mkdir -p "$REPORTS"
    - |
      if ! command -v quorate; then
        archive=$ARCHIVE-$(uname -m).tar.gz home=$(mktemp -d)
        (
          cd "$home"
          curl --fail --silent --show-error --location --remote-name-all "$RELEASE/$archive" "$RELEASE/SHA256SUMS"
          sha256sum --check --ignore-missing SHA256SUMS
          tar -xzf "$archive" --strip-components 1
        )
        export PATH="$home/bin:$PATH"
      fi
  script:
    - |
      base=$CI_MERGE_REQUEST_DIFF_BASE_SHA before= strict= change=0 uncompared=
      case "${MANIFEST:+manifest}${DUMP:+dump}${OVERLAY:+ overlay}" in
        manifest) ;;
        dump*) base='' ;; # a dump has no earlier version to compare with
        *) echo "Set either the input manifest, or dump and optionally overlay." >&2; exit 64 ;;
      esac
      set -- "$MANIFEST$DUMP"
      while IFS= read -r path; do [ -z "$path" ] || set -- "$@" "--overlay=$path"; done <<END
      $OVERLAY
      END
      [ -z "$BASELINE" ] || set -- "$@" "--baseline=$BASELINE"
      [ "$FAIL_ON_UNKNOWN" = false ] || set -- "$@" --fail-on-unknown
      [ "$STRICT" != true ] || strict=--fail-on-irreversible
      if [ -n "$base" ] && ! git fetch --quiet --depth 1 origin "$base"; then
        uncompared="the base commit cannot be fetched" change=1
      elif [ -n "$base" ] && git cat-file -e "$base:./$MANIFEST"; then
        # The files that the manifest names have to be the earlier ones, too. An archive would lack
        # those with the attribute export-ignore.
        tree=$(mktemp -d)
        GIT_INDEX_FILE=$tree.index git read-tree "$base"
        GIT_INDEX_FILE=$tree.index git checkout-index --all --prefix="$tree/"
        earlier=$tree/$MANIFEST
        before="--base $earlier"
        # Exit code 1: the change is refused or does not finish, or the design misses an objective. The note says so.
        quorate report --change "$earlier" "$MANIFEST" --no-progress $strict \
          --comment "$REPORTS/change.md" || change=$?
        [ "$change" -le 1 ]
        [ -s "$REPORTS/change.md" ] || uncompared="the manifest has errors before or after the change"
      fi
    - |
      code=0
      [ -z "$strict" ] || code=$change
      # shellcheck disable=SC2086 # words
      quorate chaos "$@" $ARGUMENTS $before --no-progress --md "$REPORTS/summary.md" \
        --sarif "$REPORTS/quorate.sarif" --junit "$REPORTS/quorate.xml" || code=$?
      if [ -n "$uncompared" ] && [ -s "$REPORTS/summary.md" ]; then
        summary=$(cat "$REPORTS/summary.md")
        printf '**Nothing was compared, because %s.** %s\n\n%s\n' "$uncompared" \
          "The change may delete or replace machines. See the log of the job." "$summary" >"$REPORTS/summary.md"
      fi
    # One note for each manifest or dump, which later pipelines change.
    - |
      if [ -n "$QUORATE_TOKEN" ] && [ -n "$CI_MERGE_REQUEST_IID" ] && [ -s "$REPORTS/summary.md" ]; then
        notes=$CI_API_V4_URL/projects/$CI_PROJECT_ID/merge_requests/$CI_MERGE_REQUEST_IID/notes
        mark="quorate: $MANIFEST$DUMP "
        body=$REPORTS/body.md
        { cat "$REPORTS/summary.md"; [ ! -s "$REPORTS/change.md" ] || { echo; cat "$REPORTS/change.md"; }; } >"$body"
        echo "<!-- $mark-->" >"$REPORTS/note.md"
        # If nothing changed, each report has one line, and they share it.
        if [ "$(grep -c . "$body")" -le 2 ]; then grep . "$body" | paste -sd ' ' -; else cat "$body"; fi >>"$REPORTS/note.md"
        gitlab() { curl --fail --silent --show-error --header "PRIVATE-TOKEN: $QUORATE_TOKEN" "$@"; }
        # Anybody can write the mark, so the author counts, too.
        me=$(gitlab "$CI_API_V4_URL/user" | sed -n 's/^{"id":\([0-9]*\),.*/\1/p' || true)
        note='"id":[0-9]+,("type":[^,]*,)?"body":"([^"\\]|\\.)*",("attachment":[^,]*,)?"author":\{"id":'
        known=$(gitlab "$notes?per_page=100" | grep -oE "$note$me," \
          | grep -F -e "$mark" | head -1 | sed 's/^"id":\([0-9]*\).*/\1/' || true)
        method=POST
        [ -z "$known" ] || method=PUT notes=$notes/$known
        gitlab --request "$method" --form "body=<$REPORTS/note.md" --output /dev/null "$notes" \
          || echo "No note: QUORATE_TOKEN needs the scope api"
      fi
    - exit "$code"
  artifacts:
    when: always
    paths: [quorate-reports]
    reports:
      junit: quorate-reports/quorate.xml
