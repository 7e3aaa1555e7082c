#include "server/app/disk_directory.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <tuple>

#include "protocol/base/try.h"
#include "storage/direct_writer.h"

namespace andyx::server {
namespace {

constexpr const char* kProbeFileName = "probe";

std::uint64_t device_of(const std::string& path) {
  struct stat status{};
  return ::stat(path.c_str(), &status) == 0 ? status.st_dev : 0;
}

std::size_t mount_depth_of(const std::string& path) {
  std::error_code ignored;
  std::filesystem::path top = std::filesystem::canonical(path, ignored);
  while (top.has_relative_path() && device_of(top.parent_path()) == device_of(top))
    top = top.parent_path();
  return static_cast<std::size_t>(std::ranges::distance(top.relative_path()));
}

// A process can lock a directory twice, and would corrupt it.
Status check_separate(const DirectoryPlace& one, const DirectoryPlace& other) {
  const bool is_nested =
      !one.resolved.empty() && !other.resolved.empty() &&
      (one.resolved.starts_with(other.resolved) || other.resolved.starts_with(one.resolved));
  if (!is_nested && std::tie(one.device, one.inode) != std::tie(other.device, other.inode))
    return {};
  return fail(ErrorCode::kBadArgument,
              fmt::format("'{}' and '{}' must be separate directories", one.path, other.path),
              "Specify a directory that neither contains nor is inside another disk of the node.");
}

bool has_foreign_files(const std::string& path) {
  std::error_code error;
  for (std::filesystem::directory_iterator at(path, error), end; !error && at != end;
       at.increment(error)) {
    const std::filesystem::path name = at->path().filename();
    if (name != "lost+found") return true;
  }
  return false;
}

}  // namespace

DirectoryPlace place_of_directory(const std::string& path) {
  struct stat status{};
  if (::stat(path.c_str(), &status) != 0) return {.path = path};
  std::error_code ignored;
  return {path, std::filesystem::canonical(path, ignored) / "", status.st_dev, status.st_ino};
}

Result<std::unique_ptr<storage::StorageShard>> open_disk_directory(NodeStorage& node_storage,
                                                                   DirectoryTerms terms,
                                                                   OpenedDirectory& opened) {
  const std::string& path = terms.options.directory;
  opened.place = place_of_directory(path);
  if (opened.place.device == 0)
    return fail(ErrorCode::kIo, "the directory does not exist or cannot be accessed",
                "Mount the disk, and create the directory.");
  for (const DirectoryPlace& other : terms.others) ANDYX_TRY(check_separate(opened.place, other));
  opened.mount_depth = mount_depth_of(path);
  if (device_of(path + "/FORMAT") == 0) {
    // An empty directory replaces a known disk only if it cannot be the bare mount point.
    if (terms.mount_depth && (opened.place.device == terms.others.front().device ||
                              opened.mount_depth < std::max<std::size_t>(*terms.mount_depth, 1)))
      return fail(
          ErrorCode::kIo, "the directory is empty, so the disk is probably not mounted",
          "Mount the disk. For a new disk on the file system of / or --data-dir, use a new path.");
    if (terms.must_be_disk) return fail(ErrorCode::kIo, "the directory does not contain a disk");
    if (terms.must_be_empty && !terms.mount_depth && has_foreign_files(path))
      return fail(ErrorCode::kBadArgument, "the directory is neither empty nor a disk of this node",
                  "Create an empty directory on the disk.");
  }
  terms.options.direct_io = terms.options.direct_io && storage::suits_direct_io(path);
  return node_storage.open_additional_shard(terms.options, &opened.report);
}

void probe_directory(const std::string& path) {
  struct statvfs space{};
  // Only a directory that is a disk already may be written to.
  if (::statvfs(path.c_str(), &space) != 0 || device_of(path + "/LOCK") == 0) return;
  const std::string file = path + '/' + kProbeFileName;
  const int descriptor = ::open(file.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
  if (descriptor < 0) return;
  char byte = 0;
  if (::pwrite(descriptor, &byte, 1, 0) == 1) std::ignore = ::pread(descriptor, &byte, 1, 0);
  ::close(descriptor);
  ::unlink(file.c_str());
}

}  // namespace andyx::server
