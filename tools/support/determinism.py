"""Finds direct uses of clocks, threads, waits and randomness in the code that tools/simulate runs.

That code must use protocol/net/environment.h and threads.h, or a seed no longer repeats a run. floors.py applies this
rule in every build. Mutexes, atomics, durations and seeded generators are allowed.
"""

import pathlib
import re

SIMULATED = (
    "server/",
    "raft/core/",
    "raft/host/",
    "storage/key_",
    "protocol/base/",
    "protocol/batch/",
    "protocol/frame/",
    "protocol/http/",
    "protocol/link/",
    "protocol/text/",
    "clients/cpp/src/",
    "clients/text/",
)
NOT_SIMULATED = ("server/stores/",)

# The names that a file may use nevertheless. Everything else is still rejected there.
EXEMPT = {
    # The public send_future() returns a std::future, for which the library itself never waits.
    "clients/cpp/src/producer_impl.cc": {"std::future", "std::promise"},
    # It runs only under systemd, whose watchdog measures real time.
    "server/app/service_notifier.h": {"std::thread", "std::condition_variable"},
    "server/app/service_notifier.cc": {"std::thread"},
    # It fetches keys with libcurl, which cannot be simulated.
    "server/base/jwt_keys.h": {"std::jthread", "std::condition_variable_any"},
    "server/base/jwt_keys.cc": {"std::jthread"},
    # It waits for the real standard error. The simulation has its own log sink.
    "server/base/log_output.cc": {"pollfd", "::poll"},
}

# Names that have no other meaning, however they are qualified.
ANYWHERE = r"""
    (?:system|steady|high_resolution|utc|tai|gps|file)_clock(?!::(?:time_point|duration|to_time_t|from_time_t))
  | clock::now | clock_gettime | gettimeofday | timespec_get | getrusage | timer(?:fd)?_create | setitimer | __rdtscp? | uv_hrtime
  | this_thread | sched_yield | pthread_(?:create|join|self|cond_\w+|barrier_\w+) | thrd_\w+
  | (?:u|nano|clock_nano)sleep | sem_(?:timed|clock)?wait | pollfd | fd_set | epoll_p?wait | SYS_futex
  | random_device | RAND_(?:priv_)?bytes | getrandom | getentropy | arc4random\w* | rand_r | [dejlmns]rand48 | srand(?:om)?
"""
IN_STD = r"""
    j?thread(?!::hardware_concurrency) | async | (?:shared_)?future | promise | packaged_task | condition_variable(?:_any)?
  | latch | barrier | (?:counting|binary)_semaphore | \w*timed_mutex | atomic_(?:flag_)?wait\w* | time | clock | rand
"""
# Members share their names with these C functions, so only unmistakable calls count.
C_FUNCTIONS = r"""
    ::(?:time|clock|sleep|pause|alarm|poll|select|rand|random)(?=\()
  | (?:sleep|rand)(?=\() | clock(?=\(\)) | time(?=\((?:nullptr|NULL|0|&))
"""
DIRECT_USE = re.compile(rf"(?<!\w)(?:{ANYWHERE} | std::(?:{IN_STD}) | (?<![.>:])(?:{C_FUNCTIONS}))\b", re.VERBOSE)
COMMENT_OR_LITERAL = re.compile(r"""//[^\n]*|/\*.*?\*/|R"(\w*)\(.*?\)\1"|'\\?"'|"(?:\\.|[^"\\\n])*\"""", re.DOTALL)


def direct_uses(source: str) -> set[str]:
    return set(DIRECT_USE.findall(COMMENT_OR_LITERAL.sub(" ", source)))


def faults_of(path: pathlib.Path) -> list[str]:
    name = str(path)
    if not name.startswith(SIMULATED) or name.startswith(NOT_SIMULATED):
        return []
    uses, exempt = direct_uses(path.read_text(encoding="utf-8")), EXEMPT.get(name, set())
    faults = [f"uses {use}, but must use protocol/net/environment.h or threads.h instead" for use in sorted(uses - exempt)]
    faults += [f"no longer uses {use}, so remove its exemption" for use in sorted(exempt - uses)]
    return [f"{path}: {fault} (see tools/support/determinism.py)" for fault in faults]
