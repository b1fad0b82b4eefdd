# The GitHub action: says in each pull request which failures the cluster of a manifest or a dump survives.
#
# `ci/gate/check` runs its steps on any machine. Values reach a script by its environment only, so that no
# name of a file becomes code.
name: Quorate
description: Simulates the failures of a cluster from its manifest or a dump, and reports in the pull request which ones it survives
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
  comment:
    description: Whether to comment on the pull request; needs the permission `pull-requests` `write`
    default: "true"
  code-scanning:
    description: Whether to annotate the lines that cause failures; needs the permission `security-events` `write`
    default: "false"
  fail-on-irreversible:
    description: Whether to fail if the change cannot be compared or undone, is refused, does not finish, or misses an objective
    default: "false"
  token:
    description: The token to download a release and to comment with
    default: ${{ github.token }}
outputs:
  reports:
    description: A directory with summary.md, change.md, quorate.sarif and quorate.xml (JUnit)
    value: ${{ steps.chaos.outputs.reports }}
  code:
    description: The exit code of `quorate chaos`, or 1 because of `fail-on-irreversible`
    value: ${{ steps.chaos.outputs.code }}
runs:
  using: composite
  steps:
    # The release that the action's own files name. Between two releases there is none, and it is built.
    - name: Install quorate
      shell: bash
      env:
        GH_TOKEN: ${{ inputs.token }}
      run: |
        command -v quorate && exit
        named() { sed -n "s/^$1 = \"\(.*\)\"\$/\1/p" "$GITHUB_ACTION_PATH/Cargo.toml" | head -1; }
        version=$(named version) home=$RUNNER_TEMP/quorate
        archive=quorate-$version-$(uname -s | tr '[:upper:]' '[:lower:]')-$(uname -m).tar.gz
        mkdir -p "$home"
        if gh release download "v$version" --repo "$(named repository)" --dir "$home" --clobber \
          --pattern "$archive" --pattern SHA256SUMS; then
          checksum=(sha256sum)
          [ "$(uname -s)" != Darwin ] || checksum=(shasum --algorithm 256)
          (cd "$home" && "${checksum[@]}" --check --ignore-missing SHA256SUMS)
          tar -xzf "$home/$archive" -C "$home" --strip-components 1
        else
          cargo install --locked --path "$GITHUB_ACTION_PATH/cli" --root "$home"
        fi
        echo "$home/bin" >>"$GITHUB_PATH"

    - name: Simulate failures
      id: chaos
      shell: bash
      env:
        MANIFEST: ${{ inputs.manifest }}
        DUMP: ${{ inputs.dump }}
        OVERLAY: ${{ inputs.overlay }}
        BASELINE: ${{ inputs.baseline }}
        FAIL_ON_UNKNOWN: ${{ inputs.fail-on-unknown }}
        ARGUMENTS: ${{ inputs.arguments }}
        BASE: ${{ github.event.pull_request.base.sha }}
        STRICT: ${{ inputs.fail-on-irreversible }}
      run: |
        case "${MANIFEST:+manifest}${DUMP:+dump}${OVERLAY:+ overlay}" in
          manifest) ;;
          dump*) BASE='' ;; # a dump has no earlier version to compare with
          *) echo "Set either the input manifest, or dump and optionally overlay." >&2; exit 64 ;;
        esac
        set -- "$MANIFEST$DUMP"
        while IFS= read -r path; do [ -z "$path" ] || set -- "$@" "--overlay=$path"; done <<END
        $OVERLAY
        END
        [ -z "$BASELINE" ] || set -- "$@" "--baseline=$BASELINE"
        [ "$FAIL_ON_UNKNOWN" = false ] || set -- "$@" --fail-on-unknown
        reports=$RUNNER_TEMP/quorate-reports base=() strict=() change=0 uncompared=''
        [ "$STRICT" != true ] || strict=(--fail-on-irreversible)
        mkdir -p "$reports"
        rm -f "$reports"/*
        if [ -n "$BASE" ] && ! git fetch --quiet --depth 1 origin "$BASE"; then
          uncompared="the base commit cannot be fetched" change=1
        elif [ -n "$BASE" ] && git cat-file -e "$BASE:./$MANIFEST"; then
          # The files that the manifest names have to be the earlier ones, too. An archive would lack
          # those with the attribute export-ignore.
          tree=$(mktemp -d "$RUNNER_TEMP/quorate-base.XXXXXX")
          GIT_INDEX_FILE=$tree.index git read-tree "$BASE"
          GIT_INDEX_FILE=$tree.index git -C "./$(git rev-parse --show-cdup)" checkout-index --all --prefix="$tree/"
          before=$tree/$(git rev-parse --show-prefix)$MANIFEST
          base=(--base "$before")
          # Exit code 1: the change is refused or does not finish, or the design misses an objective. The comment says so.
          quorate report --change "$before" "$MANIFEST" --no-progress "${strict[@]}" \
            --comment "$reports/change.md" || change=$?
          [ "$change" -le 1 ]
          [ -s "$reports/change.md" ] || uncompared="the manifest has errors before or after the change"
        fi
        code=0
        [ "$STRICT" != true ] || code=$change
        # shellcheck disable=SC2086 # words
        quorate chaos "$@" $ARGUMENTS "${base[@]}" --no-progress --md "$reports/summary.md" \
          --sarif "$reports/quorate.sarif" --junit "$reports/quorate.xml" || code=$?
        printf 'reports=%s\ncode=%s\n' "$reports" "$code" >>"$GITHUB_OUTPUT"
        [ -s "$reports/summary.md" ] || exit "$code" # the command line was wrong, and it said so
        if [ -n "$uncompared" ]; then
          summary=$(cat "$reports/summary.md")
          printf '**Nothing was compared, because %s.** %s\n\n%s\n' "$uncompared" \
            "The change may delete or replace machines. See the log of the job." "$summary" >"$reports/summary.md"
        fi
        cat "$reports/summary.md" >>"$GITHUB_STEP_SUMMARY"

    # One comment for each manifest or dump, which later runs change.
    - name: Comment
      if: inputs.comment == 'true' && github.event.pull_request.number
      shell: bash
      env:
        GH_TOKEN: ${{ inputs.token }}
        REPORTS: ${{ steps.chaos.outputs.reports }}
        COMMENTS: repos/${{ github.repository }}/issues
        NUMBER: ${{ github.event.pull_request.number }}
        MARK: "<!-- quorate: ${{ inputs.manifest }}${{ inputs.dump }} -->"
      run: |
        cd "$REPORTS"
        { cat summary.md; [ ! -s change.md ] || { echo; cat change.md; }; } >body.md
        # If nothing changed, each report has one line, and they share it.
        { echo "$MARK"; if [ "$(grep -c . body.md)" -le 2 ]; then grep . body.md | paste -sd ' ' -; else cat body.md; fi; } >comment.md
        # Anybody can write the mark. The token of a workflow or an app is no user, and writes as a bot.
        AUTHOR=$(gh api user --jq .login 2>/dev/null) || AUTHOR=''
        export AUTHOR
        ours='.[] | select(if env.AUTHOR == "" then .user.type == "Bot" else .user.login == env.AUTHOR end)'
        ours+=' | select(.body | startswith(env.MARK)) | "comments/\(.id)"'
        ours=$(gh api --paginate "$COMMENTS/$NUMBER/comments" --jq "$ours" | head -1) || true
        method=PATCH
        [ -n "$ours" ] || method=POST ours=$NUMBER/comments
        gh api --method "$method" "$COMMENTS/$ours" --field body=@comment.md --silent \
          || echo "::warning::No comment: this needs the permission pull-requests: write"

    - name: Upload results to code scanning
      if: inputs.code-scanning == 'true'
      uses: github/codeql-action/upload-sarif@v3
      with:
        sarif_file: ${{ steps.chaos.outputs.reports }}/quorate.sarif
        category: quorate

    - name: Verdict
      shell: bash
      env:
        CODE: ${{ steps.chaos.outputs.code }}
      run: exit "$CODE"
