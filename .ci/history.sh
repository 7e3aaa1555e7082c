# shellcheck shell=bash
# Reads the history of the last commit, which alone decides what a run of CI samples. The scripts .ci/choose-*
# source this file.

if [ "$(git rev-parse --is-shallow-repository)" = true ]; then
  echo "CI selects tests by the history, which a shallow clone lacks; run git fetch --unshallow" >&2
  exit 1
fi

# Prints the paths that have changed in the 24 hours before the last commit, the most recent first.
changed_paths() {
  git -c core.quotePath=false log --first-parent --diff-merges=first-parent --no-renames --name-only --format= \
    --max-age=$(($(git log -1 --format=%ct) - 24 * 3600 + 1)) | awk 'NF && !seen[$0]++'
}
