# shellcheck shell=bash
# Runs as many slices as fit into the time limit of CI. .ci/run sources this file.

# CI stops a run after 90 minutes. The difference is the margin for a slice that is slower than usual.
limit_minutes=80
slice_minutes=10

# run_slices SLICE...: a slice that might end after the limit does not start, and counts as skipped.
run_slices() {
  local slice
  heading "slices: $*"
  for slice; do
    if ((SECONDS <= (limit_minutes - slice_minutes) * 60)); then
      heading "$slice"
      "part_${slice//-/_}"
    else
      skip "$slice" "NOT RUN for lack of time, after $((SECONDS / 60)) of $limit_minutes minutes; run .ci/run --only $slice"
    fi
  done
}
