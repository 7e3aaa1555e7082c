# shellcheck shell=bash disable=SC2154  # tools/support/steps.sh sets the variables
# Reads and runs the seeds in .ci/seeds, and tries new ones. .ci/run sources this file.

fault_runs=(faults secure-faults store-faults) # those of fault_run in tools/support/parts.sh

reject_seeds() {
  echo "$1" >&2
  exit 2
}

# Sets gate_seed, and listed_seeds to the pairs "RUN SEED". Ends the script if a line is malformed.
read_seeds() {
  local run seed reason place number=0 runs="simulator ${fault_runs[*]}"
  gate_seed='' listed_seeds=()
  while read -r run seed reason || [ -n "$run" ]; do
    place=.ci/seeds:$((++number))
    [[ -n $run && $run != '#'* ]] || continue
    [[ $run =~ ^(gate|${runs// /|})$ ]] || reject_seeds "$place: the run must be one of: gate $runs; not '$run'"
    [[ $seed =~ ^(0|[1-9][0-9]{0,9})$ && $seed -lt 2**32 ]] ||
      reject_seeds "$place: the seed must be a 32-bit number, not '$seed'"
    if [ "$run" = gate ]; then
      [ -z "$gate_seed" ] || reject_seeds "$place: the gate already has the seed $gate_seed"
      gate_seed=$seed
    else
      [ -n "$reason" ] || reject_seeds "$place: the seed must be followed by the reason why it failed"
      listed_seeds+=("$run $seed")
    fi
  done <.ci/seeds
  [ -n "$gate_seed" ] || reject_seeds ".ci/seeds: the line 'gate SEED' is missing"
}

# simulate NAME FIRST_SEED RUNS
simulate() { step "$1" nice "$build/tests/sim/cluster/cluster-sim" --seed "$2" --runs "$3" --jobs "$jobs"; }

part_seeds() {
  local entry run seed
  for entry in "${listed_seeds[@]}"; do
    read -r run seed <<<"$entry"
    if [ "$run" = simulator ]; then simulate "$run-$seed" "$seed" 1; else fault_run "$run" "$seed" "$run-$seed"; fi
  done
}

explore() {
  local run seed=$ANDYX_SEED lines
  heading build
  configure_release
  compile explore "$build" server/andyx-server tools/andyx-cli tests/sim/cluster/cluster-sim tests/fault-test \
    tests/disk/libdisk_shim.so
  export RELEASE_IS_BUILT=true
  heading "simulator, with the seeds $seed to $((seed + 49))"
  simulate simulated-seeds "$seed" 50
  mapfile -t lines < <(sed -En 's/^FAILED (.*): tools\/simulate --seed ([0-9]+).*/simulator \2 \1/p' "$logs/simulated-seeds.log")
  for run in "${fault_runs[@]}"; do
    heading "$run, with the seed $((++seed))"
    fault_run "$run" "$seed"
    if grep -q "^  FAILED $run: exit status" "$failures"; then lines+=("$run $seed failed; say here why"); fi
  done
  [ ${#lines[@]} -gt 0 ] || return 0
  heading "fix each failure, and add its line to .ci/seeds"
  printf '%s\n' "${lines[@]}"
}
