#include "server/base/process_info.h"

#include <sched.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <filesystem>
#include <fstream>
#include <limits>
#include <sstream>
#include <thread>
#include <vector>

#include "protocol/net/environment.h"

namespace andyx::server {
namespace {

namespace fs = std::filesystem;

std::uint32_t cpus_in_affinity_mask() {
  // One cpu_set_t holds 1,024 CPUs, and the call fails if the kernel's mask is larger.
  std::vector<cpu_set_t> sets(16);
  const std::size_t bytes = sets.size() * sizeof(cpu_set_t);
  if (sched_getaffinity(0, bytes, sets.data()) != 0) return std::thread::hardware_concurrency();
  return static_cast<std::uint32_t>(CPU_COUNT_S(bytes, sets.data()));
}

bool lists_controller(const std::string& list, const std::string& controller) {
  return (',' + list + ',').contains(',' + controller + ',');
}

// Decodes a path in /proc/self/mountinfo, which writes a space as \040.
std::string unescape_mount_path(std::string path) {
  for (std::size_t at = 0; at + 3 < path.size(); ++at) {
    if (path[at] != '\\') continue;
    unsigned char character = 0;
    std::from_chars(&path[at + 1], &path[at + 4], character, 8);
    path.replace(at, 4, 1, static_cast<char>(character));
  }
  return path;
}

// Returns the path of this process's cgroup in the v2 hierarchy, or in the v1 hierarchy that has
// the controller.
std::optional<fs::path> own_cgroup(const std::string& root, bool v2,
                                   const std::string& controller) {
  std::ifstream file(root + "/proc/self/cgroup");
  for (std::string id, controllers, path; std::getline(file, id, ':') &&
                                          std::getline(file, controllers, ':') &&
                                          std::getline(file, path);) {
    if (v2 ? id == "0" : lists_controller(controllers, controller)) return path;
  }
  return std::nullopt;
}

// Returns the quota of one cgroup in whole CPUs. "max" (v2) and -1 (v1) mean that it has none.
std::optional<std::uint32_t> quota_of(const fs::path& group, bool v2) {
  std::int64_t quota_us = 0, period_us = 0;
  if (v2) {
    std::ifstream(group / "cpu.max") >> quota_us >> period_us;
  } else {
    std::ifstream(group / "cpu.cfs_quota_us") >> quota_us;
    std::ifstream(group / "cpu.cfs_period_us") >> period_us;
  }
  if (quota_us <= 0 || period_us <= 0) return std::nullopt;
  return static_cast<std::uint32_t>(std::min<std::int64_t>(
      (quota_us - 1) / period_us + 1, std::numeric_limits<std::uint32_t>::max()));
}

// Returns the memory limit of one cgroup. "max" (v2) and a value near 2^63 (v1) mean that it has
// none. The kernel throttles a process above memory.high, so that counts as a limit too.
std::optional<std::uint64_t> memory_limit_of(const fs::path& group, bool) {
  constexpr std::uint64_t kUnlimited = std::uint64_t{1} << 62;
  std::uint64_t lowest = kUnlimited;
  for (const char* file : {"memory.max", "memory.high", "memory.limit_in_bytes"}) {
    if (std::uint64_t bytes = 0; std::ifstream(group / file) >> bytes)
      lowest = std::min(lowest, bytes);
  }
  return lowest < kUnlimited ? std::optional(lowest) : std::nullopt;
}

// Returns the lowest value that `limit_of` finds in this process's cgroup and its ancestors.
template <typename T>
std::optional<T> lowest_limit(const std::string& root, const std::string& controller,
                              std::optional<T> (*limit_of)(const fs::path&, bool v2)) {
  std::optional<T> lowest;
  std::ifstream mounts(root + "/proc/self/mountinfo");
  for (std::string line; std::getline(mounts, line);) {
    // ID PARENT DEVICE ROOT MOUNT-POINT OPTIONS... - TYPE SOURCE SUPERBLOCK-OPTIONS
    std::istringstream fields(line);
    std::string skipped, mounted_group, mount_point, type, options;
    fields >> skipped >> skipped >> skipped >> mounted_group >> mount_point;
    while (fields && skipped != "-") fields >> skipped;
    fields >> type >> skipped >> options;
    const bool v2 = type == "cgroup2";
    if (!v2 && (type != "cgroup" || !lists_controller(options, controller))) continue;
    const auto own = own_cgroup(root, v2, controller);
    if (!own) continue;
    // A container often sees only a subtree of the hierarchy.
    const fs::path below = own->lexically_relative(unescape_mount_path(mounted_group));
    if (below.empty() || *below.begin() == "..") continue;
    fs::path group = root + unescape_mount_path(mount_point);
    for (auto part = below.begin();; group /= *part++) {
      if (const auto quota = limit_of(group, v2))
        lowest = std::min(*quota, lowest.value_or(*quota));
      if (part == below.end()) break;
    }
  }
  return lowest;
}

}  // namespace

std::optional<std::uint32_t> cgroup_cpu_limit(const std::string& root) {
  return lowest_limit(root, "cpu", quota_of);
}

std::optional<std::uint64_t> cgroup_memory_limit(const std::string& root) {
  return lowest_limit(root, "memory", memory_limit_of);
}

std::uint64_t machine_memory_bytes() {
  return static_cast<std::uint64_t>(sysconf(_SC_PHYS_PAGES)) *
         static_cast<std::uint64_t>(sysconf(_SC_PAGESIZE));
}

std::uint32_t available_cpus() {
  const std::uint32_t allowed = std::max(1U, cpus_in_affinity_mask());
  return std::min(allowed, cgroup_cpu_limit().value_or(allowed));
}

std::uint64_t rss_bytes() { return net::environment().usage().resident_bytes; }

std::uint64_t cpu_us() { return net::environment().usage().cpu_us; }

}  // namespace andyx::server
