// What the operating system knows of this process. Any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace andyx::server {

std::uint64_t rss_bytes();  // 0 where it cannot be told
std::uint64_t cpu_us();     // user and system time of all threads, since the start

// Returns the number of CPUs that this process can keep busy: those in its affinity mask, limited
// by cgroup_cpu_limit(). The result is at least 1.
std::uint32_t available_cpus();

// Returns the lowest CPU quota of this process's cgroup and its ancestors (cgroup v1 or v2),
// rounded up to whole CPUs, or nothing if there is no quota. `root` is prepended to every path.
std::optional<std::uint32_t> cgroup_cpu_limit(const std::string& root = "");

// Returns the lowest memory limit of this process's cgroup and its ancestors in bytes, or nothing
// if there is none. `root` is prepended to every path.
std::optional<std::uint64_t> cgroup_memory_limit(const std::string& root = "");

std::uint64_t machine_memory_bytes();

}  // namespace andyx::server
