# shellcheck shell=bash disable=SC2154  # tools/support/steps.sh sets the variables
# The parts of tools/test, which .ci/run also runs, and what they need. Both scripts source this file.

short=false # .ci/run --short sets it.
python_workers=6 conformance_jobs=3 # .ci/run lowers these, because it runs several parts at a time.
store_faults=kill-store,reset-store,cut-store,cut-store-answers,cut-store-from-controller

wants_any() {
  local part
  for part in "$@"; do ! wanted "$part" || return 0; done
  return 1
}

install_for_parts() {
  local packages=(--test)
  if wants_any clients console integration bounds faults; then packages+=(--services); fi
  if wants_any kafka bounds faults; then packages+=(--kafka-clients); fi
  must setup tools/setup "${packages[@]}"
}

build_for_parts() {
  configure_release
  compile programs "$build" server/andyx-server tools/andyx-cli floors.ok
  if wanted unit; then compile_suites unit "$build" "${unit_suites[@]}"; fi
  if wanted clients; then compile clients "$build" tests/clients/conformance_driver; fi
  if wants_any integration bounds; then compile_suites integration "$build" --suite integration; fi
  if wanted faults; then compile faults "$build" tests/fault-test tests/disk/libdisk_shim.so; fi
  prepare_clients
}

# Compiles what the tests would otherwise compile while other tests run.
prepare_clients() {
  if wants_any integration kafka asan-processes released-system; then must released-programs tools/support/released-programs; fi
  if wants_any clients bounds; then must build-go-tests in_clients go go test -run '^$' ./...; fi
  if wants_any kafka bounds asan-processes; then must build-kafka-clients tests/kafka/run --compile; fi
}

# Prints the seed, plus an optional number. If ANDYX_SEED is `random`, each call draws another one.
first_seed() {
  local seed=${ANDYX_SEED:-1}
  echo $((${seed/#random/SRANDOM / 2} + ${1:-0}))
}

# These suites use neither clocks nor threads, so they can use the time in which the other tests wait. They may get
# little of it, which is why their timeouts are long.
pure_suites() {
  local wrapper=$PWD/tools/support/low-priority
  suites pure "$build" --suite pure --timeout-multiplier 12 --wrapper "env ${wrapper@Q}"
}

# The caller waits for the job with finish_jobs.
part_unit() {
  start_job pure pure_suites
  suites unit "$build" "${unit_suites[@]}" --no-suite pure
  raft_conformance raft-conformance
}

# raft_conformance NAME
raft_conformance() {
  local transcripts=../shared/raft-conformance
  if [ -d $transcripts ]; then
    step "$1" "$build/tests/raft-transcripts" $transcripts
  else
    skip "$1" "etcd's transcripts are optional, and are not in $transcripts"
  fi
}

part_basic() { kafka_tests basic -m basic --numprocesses $((jobs > 1 ? python_workers : 2)); }

# The tests of a release do not get these modules, because they must use the harness of their release.
test_modules=$PWD/tests/python
with_test_modules() { PYTHONPATH=$PYTHONPATH:$test_modules "$@"; }

# These take a name for the step, and a selection of a client's own tests.
python_client_tests() {
  step "$1" in_clients python with_test_modules timeout 1800 python3 -m pytest -q -rs -p no:cacheprovider -p early_failures "${@:2}"
}
go_client_tests() { step "$1" in_clients go go_test timeout 1800 go test -v -count=1 "${@:2}" ./...; }

python_tests() {
  python_client_tests python-tests -m 'not bounds'
  step released-python-tests in_clients .. timeout 1800 tests/released/api_tests.py python
}

part_clients() {
  local drivers=()
  ! $short || drivers=(--client cpp)
  start_job python-tests python_tests
  step conformance in_clients conformance timeout 1800 ./run --jobs $conformance_jobs "${drivers[@]}"
  finish_jobs
  go_client_tests go-tests -skip '^TestBounds'
  step released-go-tests in_clients .. timeout 1800 tests/released/api_tests.py go
}

in_browser() (
  ANDYX_BUILD_DIR=$(realpath "$build")
  PYTHONPATH=$(tools/setup --playwright):$(tools/setup --python-packages):$test_modules
  export ANDYX_BUILD_DIR PYTHONPATH
  ! $nightly || export ANDYX_CONSOLE_TOPICS=10000
  timeout 2400 python3 -m pytest -q -rs -p no:cacheprovider -p early_failures tests/console
)

part_console() { step console in_browser; }

part_integration() {
  local selection=(--suite integration --no-suite bounds)
  ! $short || selection+=(--no-suite secondary)
  ! $nightly || export ANDYX_ALL_DAMAGE=1 ANDYX_SWEEP_RUNS=all
  suites integration "$build" "${selection[@]}"
}

part_kafka() {
  ANDYX_SHUFFLE=$(! $nightly || echo 1) kafka_tests kafka -m 'not basic and not bounds' --numprocesses $python_workers
}

part_bounds() {
  python_client_tests python-client-bounds -m bounds
  go_client_tests go-client-bounds -run '^TestBounds'
  start_job python-bounds kafka_tests python-bounds -m bounds --numprocesses 2
  suites bounds "$build" --suite bounds
  finish_jobs
}

# fault_test NAME ARGUMENT...: also prints the kinds of faults that were injected.
fault_test() {
  step "$1" timeout 3600 tools/fault-test "${@:2}"
  sed -n 's/^injected /         &/p' "$logs/$1.log"
}

# fault_run RUN SEED [NAME]: these runs have a fixed load and deadlines, so nothing else may run. A hung disk takes two
# minutes.
fault_run() {
  local options
  case $1 in
    faults) options=(--faults 8 --minutes 8 --kafka --keys --kinds -hung-disk) ;;
    secure-faults) options=(--faults 8 --minutes 8 --secure --transactions --kinds -hung-disk) ;;
    store-faults) options=(--faults 5 --minutes 5 --store postgresql --kinds "$store_faults,kill-controller") ;;
  esac
  fault_test "${3:-$1}" "${options[@]}" --seed "$2"
}

part_faults() {
  local store workload
  fault_run faults "$(first_seed)"
  fault_run secure-faults "$(first_seed 1)" # With the same seed, this run would inject the same faults.
  fault_run store-faults "$(first_seed)"
  $nightly || return 0
  fault_test faults-native --faults 60
  for workload in kafka transactions keys; do fault_test "faults-$workload" --faults 60 "--$workload"; done
  for store in redis postgresql mariadb sqlite; do fault_test "faults-$store" --faults 20 --store "$store"; done
}
