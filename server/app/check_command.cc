#include "server/app/check_command.h"

#include <unistd.h>

#include <algorithm>
#include <iostream>
#include <map>
#include <string>
#include <string_view>

#include "protocol/base/count_text.h"
#include "protocol/batch/batch_reader.h"
#include "server/app/applied_metadata.h"
#include "server/app/data_directory.h"
#include "server/app/held_metadata.h"
#include "server/app/stopped_node.h"
#include "server/app/temporary_directory.h"
#include "server/broker/disks/disk_set.h"
#include "server/broker/source/log_source.h"
#include "storage/rocksdb_shard.h"
#include "storage/shadow_directory.h"

namespace andyx::server {
namespace {

constexpr const char* kCheckUsage =
    R"(Verifies the data directory of a stopped node without changing it.

Usage: andyx-server check DATA_DIR

The command runs the node's recovery on a temporary copy of its small files, and then reads
every stored message and verifies its checksum. The copy is made in TMPDIR, or in /tmp. It needs
about as much space as DATA_DIR/db and DATA_DIR/copy. Progress is shown on standard error.

The exit status is 0 if all data is intact, 3 if some is corrupt or missing, and 1 if the
check could not run. Damage that the next start repairs from a mirror is only reported.
)";
constexpr int kCheckFailedToRun = 1, kCheckFoundDamage = 3;
constexpr std::size_t kCheckReadBytes = 4 * limits::kMiB;

// Shows each percent on a terminal, and every tenth one elsewhere.
class CheckProgress {
 public:
  explicit CheckProgress(std::uint64_t total_bytes) : total_bytes_(total_bytes) {}

  void add(std::uint64_t bytes) {
    done_bytes_ += bytes;
    // The total is an estimate, so only finish() reports 100%.
    show(std::min<std::uint64_t>(99, done_bytes_ * 100 / std::max<std::uint64_t>(total_bytes_, 1)));
  }
  void finish() {
    show(100);
    if (terminal_) std::cerr << '\n';
  }

 private:
  void show(std::uint64_t percent) {
    if (percent < next_percent_) return;
    next_percent_ = terminal_ ? percent + 1 : percent / 10 * 10 + 10;
    std::cerr << (terminal_ ? "\r" : "") << "reading messages: " << percent << '%'
              << (terminal_ ? "" : "\n");
  }

  const bool terminal_ = ::isatty(STDERR_FILENO) == 1;
  const std::uint64_t total_bytes_;
  std::uint64_t done_bytes_ = 0, next_percent_ = 0;
};

// Checks the shadow of a data directory, and prints its findings with the original's paths.
class DirectoryCheck {
 public:
  DirectoryCheck(std::string original, std::string shadow)
      : original_(std::move(original)), shadow_(std::move(shadow)) {}

  int run() {
    std::cerr << "recovering a temporary copy\n";
    storage::RecoveryReport report;
    auto shard = storage::open_rocksdb_shard(
        {.directory = shadow_, .min_free_bytes = 1, .reclaims_space = false}, nullptr, &report);
    if (!shard) return fail_with(shard.error());
    for (const std::string& warning : report.warnings) print("a start would report", warning);
    if (!report.data_loss.empty()) found_damage(report.data_loss);
    if (!report.clean_stop)
      print("note", "the node was not shut down cleanly; a start recovers from that");
    check_metadata(**shard);
    const Status read = read_logs(**shard);
    for (const storage::LostStretch& lost : (*shard)->lost()) {
      found_damage(name_of(lost.log) + ": offsets " + std::to_string(lost.from) + " to " +
                   std::to_string(lost.to - 1) + " are corrupt or missing");
    }
    static_cast<void>((*shard)->close());  // the copy is discarded anyway
    if (!read) return fail_with(read.error());
    std::cout << "checked " << count_text(messages_, "message") << " in "
              << count_text(partitions_, "partition") << ": "
              << (damaged_ ? "damage was found" : "all data is intact") << '\n';
    if (!damaged_) return 0;
    std::cout
        << "When the node starts, it fetches damaged data from other replicas if there are any. Otherwise, restore the data directory from a backup.\n";
    return kCheckFoundDamage;
  }

 private:
  void print(std::string_view label, std::string text) const {
    for (std::size_t at = 0; (at = text.find(shadow_, at)) != std::string::npos;
         at += original_.size())
      text.replace(at, shadow_.size(), original_);
    std::cout << label << ": " << text << '\n';
  }
  void found_damage(const std::string& text) {
    damaged_ = true;
    print("damaged", text);
  }
  int fail_with(const Error& error) const {
    print(is_loss(error) ? "damaged" : "cannot check",
          error.message + "\n  " + std::string(error.remedy()));
    return is_loss(error) ? kCheckFoundDamage : kCheckFailedToRun;
  }

  std::string name_of(storage::LogId log) const {
    const auto found = log_names_.find(log);
    return found == log_names_.end() ? "log " + std::to_string(log) : found->second;
  }

  void check_metadata(storage::StorageShard& shard) {
    if (const auto routes = read_routes(shard); routes && !routes->empty())
      std::cout
          << "note: this node has replicas on other disks; check each directory of --disks too\n";
    const auto image = read_applied_image(shard);
    if (!image) return found_damage("the node's copy of the metadata: " + image.error().message);
    if (!*image) return;
    for (const Topic& topic : (*image)->topics) {
      for (const PartitionRecord& partition : topic.partitions()) {
        const std::string name =
            topic.name.path() + " partition " + std::to_string(partition.index);
        log_names_[data_log(partition.partition_id)] = name;
        log_names_[internal_log(partition.partition_id)] = "the subscription state of " + name;
      }
    }
    if (const Status held = check_raft_store(shard, **image); !held)
      found_damage("the Raft store: " + held.error().message);
  }

  Status check_raft_store(storage::StorageShard& shard, const Image& image) const {
    const auto disk_id = disk_id_of(shard);
    if (!disk_id) return std::unexpected(disk_id.error());
    const auto membership = read_membership(shard);
    if (!membership) return std::unexpected(membership.error());
    if (!*membership || !is_in_raft(shard).value_or(false) || is_in_database(shard).value_or(false))
      return {};
    if (auto placed = put_store_in_place(shadow_, **membership); !placed) return placed;
    for (const NodeRecord& node : image.nodes) {
      if (node.disk_id != *disk_id || node.peer_port == 0) continue;
      if (!has_store(shadow_))
        return fail(ErrorCode::kDataLoss, store_path(shadow_) + " is missing");
      const auto store =
          raft::RaftStore::open({.path = store_path(shadow_),
                                 .identity = store_identity(**membership, node.id, *disk_id)});
      if (!store) return std::unexpected(store.error());
      for (const std::string& mended : (*store)->mended()) print("a start would report", mended);
      const auto content = content_of(**store);
      if (!content) return std::unexpected(content.error());
      if (!*content) continue;
      if (const auto replayed = image_of(**content); !replayed)
        return std::unexpected(replayed.error());
    }
    return {};
  }

  // The shard verifies what it reads, and records what is corrupt in lost().
  Status read_logs(storage::StorageShard& shard) {
    std::map<storage::LogId, storage::LogState> logs;
    std::uint64_t total_bytes = 0;
    for (const storage::LogId log : shard.logs()) {
      logs[log] = shard.log_state(log).value_or(storage::LogState{});
      total_bytes += logs[log].bytes;
    }
    CheckProgress progress(total_bytes);
    for (const auto& [log, state] : logs) {
      const bool has_messages = log == data_log(log >> 1);
      partitions_ += has_messages ? 1 : 0;
      for (Offset at = state.start_offset; at < state.end_offset;) {
        const auto batches = LogSource(shard, log).read(at, kCheckReadBytes);
        if (!batches && batches.error().go_on_at > at) {
          at = batches.error().go_on_at;
          continue;
        }
        if (!batches) return std::unexpected(batches.error());
        if (batches->empty())
          return fail(ErrorCode::kCorrupt,
                      name_of(log) + " ends early, at offset " + std::to_string(at));
        for (const SharedBytes& batch : *batches) {
          const batch::Header header = *batch::read_header(batch.span());
          if (has_messages)
            messages_ += std::min<Offset>(header.records(), header.end_offset() - at);
          at = header.end_offset();
          progress.add(batch.size());
        }
      }
    }
    progress.finish();
    return {};
  }

  const std::string original_, shadow_;
  std::map<storage::LogId, std::string> log_names_;
  std::uint64_t messages_ = 0, partitions_ = 0;
  bool damaged_ = false;
};

Result<int> check_directory(const std::string& path) {
  if (auto valid = check_is_data_directory(path); !valid) {
    return fail(valid.error().code, valid.error().message,
                "Specify the data-dir of a stopped node, as a user who can read it.");
  }
  const auto temporary = TemporaryDirectory::create();
  if (!temporary) return std::unexpected(temporary.error());
  const auto shadow = storage::ShadowDirectory::create(path, (*temporary)->path());
  if (!shadow) return std::unexpected(shadow.error());
  return DirectoryCheck(path, (*temporary)->path()).run();
}

}  // namespace

int run_check_command(int argc, const char* const* argv) {
  const std::string_view first = argc > 1 ? argv[1] : "";
  if (argc != 2 || first.starts_with('-')) {
    const bool help = first == "--help" || first == "-h";
    if (!help) std::cerr << "andyx-server: check takes one argument, the data directory\n\n";
    (help ? std::cout : std::cerr) << kCheckUsage;
    return help ? 0 : kCheckFailedToRun;
  }
  const auto status = check_directory(std::string(first));
  if (status) return *status;
  std::cerr << "andyx-server: " << status.error().name() << ": " << status.error().message << "\n  "
            << status.error().remedy() << '\n';
  return kCheckFailedToRun;
}

}  // namespace andyx::server
