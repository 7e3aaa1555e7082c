#include "server/app/copied_back.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "protocol/base/try.h"
#include "protocol/net/loop.h"
#include "server/app/stopped_node.h"
#include "server/base/log.h"
#include "server/broker/log/version_skip.h"
#include "server/runtime/durable_rows.h"

namespace andyx::server {
namespace {

constexpr const char* kCreationTimeKey = "lock-created";

// The file LOCK is never replaced. Returns an empty string if the file system has no such time,
// and nothing if it cannot be asked.
std::optional<std::string> creation_time_of_lock(const std::string& data_dir) {
  struct statx file{};
  if (::statx(AT_FDCWD, (data_dir + "/LOCK").c_str(), 0, STATX_BTIME, &file) != 0)
    return std::nullopt;
  if ((file.stx_mask & STATX_BTIME) == 0) return std::string();
  return fmt::format("{}.{:09}", std::int64_t{file.stx_btime.tv_sec},
                     std::uint32_t{file.stx_btime.tv_nsec});
}

Status record_copy(storage::StorageShard& shard, const std::string& data_dir) {
  const auto earlier_us = read_copied_back_us(shard);
  ANDYX_TRY(earlier_us);
  return write_durably(shard, {{storage::Table::kMeta, std::string(kCopiedBackKey),
                                fmt::to_string(std::max(*earlier_us, net::wall_time_us()))},
                               {storage::Table::kMeta, kCreationTimeKey,
                                creation_time_of_lock(data_dir).value_or("")}});
}

}  // namespace

Result<TimeUs> detect_copied_directory(storage::StorageShard& shard, const std::string& data_dir) {
  const auto recorded = shard.get(storage::Table::kMeta, kCreationTimeKey);
  ANDYX_TRY(recorded);
  const std::string before = recorded->value_or(""),
                    now = creation_time_of_lock(data_dir).value_or(before);
  if (before.empty() && !now.empty()) {
    ANDYX_TRY(put_durably(shard, kCreationTimeKey, now));
  } else if (before != now) {
    log::info("the data directory is a copy, so topics with a key index will skip offsets",
              {{"directory", data_dir}});
    ANDYX_TRY(record_copy(shard, data_dir));
  }
  return read_copied_back_us(shard);
}

Result<std::string> mark_copied_back(const RecoveryTarget& target) {
  ANDYX_TRY(check_is_data_directory(target.data_dir));
  const auto directory = open_directory(target);
  ANDYX_TRY(directory);
  ANDYX_TRY(record_copy(*directory->shard, target.data_dir));
  ANDYX_TRY(directory->shard->close());
  return "marked " + target.data_dir +
         " as a copy. Topics with a key index will skip the offsets that later messages may have "
         "had.";
}

}  // namespace andyx::server
