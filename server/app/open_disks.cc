#include "server/app/open_disks.h"

#include <fmt/format.h>

#include <algorithm>
#include <cassert>
#include <map>
#include <set>
#include <sstream>

#include "protocol/base/try.h"
#include "server/app/data_directory.h"
#include "server/app/disk_directory.h"
#include "server/base/log.h"
#include "server/broker/assembly/broker_loop.h"
#include "server/broker/disks/disk_commands.h"
#include "server/broker/disks/isolated_shard.h"
#include "server/broker/disks/replica_data.h"
#include "server/broker/disks/routing_shard.h"
#include "server/broker/log/due_rows.h"
#include "server/broker/loop/node.h"
#include "server/runtime/durable_rows.h"

namespace andyx::server {
namespace {

// An additional disk has its label under this key. --data-dir has a copy under the key and number.
constexpr std::string_view kDiskLabelKey = "disk-label";
// --data-dir has this key and the number of a disk that a command has added, until it is in
// --disks. Until then, each start opens the disk at the path in its label.
constexpr std::string_view kUnlistedDiskKey = "disk-unlisted/";
constexpr std::size_t kMaxOnlineDisks = 64;

struct DiskLabel {
  std::string owner{};  // the disk id of --data-dir
  std::uint32_t number = 0;
  std::uint64_t starts = 0;  // reveals an old copy of the disk
  std::size_t mount_depth = 0;
  std::string path{};  // empty after the disk was removed

  static DiskLabel parse(std::string_view text) {
    DiskLabel label;
    std::istringstream in{std::string(text)};
    in >> label.owner >> label.number >> label.starts >> label.mount_depth;
    std::getline(in.ignore(), label.path, '\0');
    return label;
  }
  storage::StatePut row(bool is_copy) const {
    return {storage::Table::kMeta,
            is_copy ? fmt::format("{}/{}", kDiskLabelKey, number) : std::string(kDiskLabelKey),
            fmt::format("{} {} {} {} {}", owner, number, starts, mount_depth, path)};
  }
};

storage::StatePut unlisted_disk_row(std::uint32_t number, bool is_unlisted) {
  return {storage::Table::kMeta, fmt::format("{}{}", kUnlistedDiskKey, number),
          is_unlisted ? std::optional<std::string>("1") : std::nullopt};
}

// Used by the thread that starts the node, and then by one thread at a time for add().
class DiskOpener {
 public:
  DiskOpener(Node& node, std::shared_ptr<NodeStorage> storage, storage::ShardOptions options)
      : node_(node),
        config_(node.config),
        first_(*node.shard),
        storage_(std::move(storage)),
        options_(std::move(options)) {}

  Result<std::vector<DiskIndex>> start(storage::RecoveryReport& report) {
    ANDYX_TRY(read_labels());
    const auto stored = read_routes(first_);
    ANDYX_TRY(stored);
    places_[0] = place_of_directory(config_.data_dir);
    disks_.push_back({.path = config_.data_dir, .device = places_[0].device});
    // One start accepts one kind of loss, so that giving up a disk cannot cost another one data.
    const bool lacks_disk = std::ranges::any_of(*stored, [this](const auto& route) {
      return !is_listed(labels_[route.second].path) && !unlisted_.contains(route.second);
    });
    for (const std::string& path : config_.disks)
      ANDYX_TRY(open(path, config_.accept_data_loss && (!lacks_disk || !earlier_.contains(path)),
                     report));
    options_.index_cache_bytes /= 2;  // for the disks that the options do not account for
    open_unlisted(report);
    std::vector<DiskIndex> given_up = load_routes(*stored, report.was_salvaged);
    for (auto& [number, label] : labels_) {
      if (index_of(number) == disks_.size()) label.path.clear();
      if (is_listed(label.path) && unlisted_.erase(number) > 0)
        rows_.push_back(unlisted_disk_row(number, false));
      rows_.push_back(label.row(true));
    }
    ANDYX_TRY(find_copies());
    if (!rows_.empty()) {
      // The next start could no longer tell.
      ANDYX_TRY(ends_stay_proved(first_, report.ends_proved));
      ANDYX_TRY(write_durably(first_, std::exchange(rows_, {})));
    }
    disks_.front().shard = std::move(node_.shard);
    for (NodeDisk& disk : disks_)
      disk.is_draining = std::ranges::count(config_.drain_disks, disk.path) > 0;
    auto set = std::make_unique<DiskSet>(std::exchange(disks_, {}), std::exchange(routes_, {}),
                                         std::move(marks_), std::move(copies_));
    node_.disks = set.get();
    node_.shard = make_routing_shard(std::move(set));
    return given_up;
  }

  Status add(const std::string& path) {
    DiskSet& set = *node_.disks;
    ANDYX_TRY(check_addition(path));
    storage::RecoveryReport report;
    auto disk = open_shard(path, false, report);
    ANDYX_TRY(disk);
    for (const std::string& warning : report.warnings) log::warn("storage", {{"message", warning}});
    const DiskLabel& label = earlier_[path] = labels_.at(disk->number);
    disk->is_draining = std::ranges::count(config_.drain_disks, path) > 0;
    ANDYX_TRY(write_durably(first_,
                            {label.row(true), unlisted_disk_row(label.number, !is_listed(path))}));
    if (!report.data_loss.empty()) {
      log::error("messages are corrupt or missing on this disk", {{"what", report.data_loss}});
      ANDYX_TRY(drop_lost_due_rows(*disk->shard));
    }
    if (!set.routed_to(disk->number).empty()) {
      const auto is_proved = ends_stay_proved(first_, report.ends_proved);
      ANDYX_TRY(is_proved);
      if (!*is_proved)
        return fail(
            ErrorCode::kDataLoss, "the logs on " + path + " may lack their last messages",
            "Restart the node with the disk in --disks. Its replicas then leave the in-sync sets until they have caught up.");
    }
    const std::set<PartitionId> stored = stored_partitions(*disk->shard);
    set.add(std::move(*disk), stored);
    return {};
  }

 private:
  bool is_listed(const std::string& path) const {
    return std::ranges::count(config_.disks, path) > 0;
  }

  // Also forgets the places of the disks that have failed, once they have closed their files.
  Status check_addition(const std::string& path) {
    if (!path.starts_with('/') && !is_listed(path))
      return fail(ErrorCode::kBadArgument, "the directory " + path + " is not an absolute path",
                  "Specify its path on the node's machine, starting with /.");
    const std::vector<DiskState> states = node_.disks->states();
    std::set<std::uint32_t> in_use;
    for (DiskIndex index = 0; index < states.size(); ++index) {
      const NodeDisk& disk = node_.disks->disks()[index];
      if (!states[index].is_offline() && disk.path == path)
        return fail(ErrorCode::kBadArgument, "the node already uses " + path,
                    "Run andyx-cli node status for its state.");
      const std::chrono::milliseconds patience(disk.path == path ? 5'000 : 0);
      const bool is_open = index == 0 || !states[index].is_offline() ||
                           (disk.isolated != nullptr && !disk.isolated->await_release(patience));
      if (is_open && disk.path == path)
        return fail(ErrorCode::kStorageFailed, "the disk " + path + " still hangs",
                    "Try again when it responds or has been removed, or restart the node.");
      if (is_open) in_use.insert(disk.number);
    }
    std::erase_if(places_, [&](const auto& place) { return !in_use.contains(place.first); });
    if (in_use.size() >= kMaxOnlineDisks || states.size() >= DiskSet::kMaxIndexes)
      return fail(ErrorCode::kBadArgument, "the node cannot open another disk",
                  "A node can use 63 additional disks. If it has fewer, restart it.");
    return {};
  }

  Status read_labels() {
    const auto take_unlisted = [&](std::string_view key, std::string_view) {
      std::uint32_t number = 0;
      std::istringstream(std::string(key.substr(kUnlistedDiskKey.size()))) >> number;
      unlisted_.insert(number);
      return true;
    };
    ANDYX_TRY(first_.scan(storage::Table::kMeta, kUnlistedDiskKey, take_unlisted));
    bool is_additional = false;
    const auto take = [&](std::string_view key, std::string_view row) {
      const DiskLabel label = DiskLabel::parse(row);
      labels_[label.number] = label;
      if (!label.path.empty() && label.number > earlier_[label.path].number)
        earlier_[label.path] = label;
      is_additional = is_additional || key == kDiskLabelKey;
      return true;
    };
    ANDYX_TRY(first_.scan(storage::Table::kMeta, kDiskLabelKey, take));
    if (!is_additional) return {};
    return fail(ErrorCode::kBadArgument,
                "--data-dir: " + config_.data_dir + " is an additional disk of a node",
                "List it in --disks instead.");
  }

  DiskIndex index_of(std::uint32_t number) const {
    return static_cast<DiskIndex>(std::ranges::find(disks_, number, &NodeDisk::number) -
                                  disks_.begin());
  }
  storage::StorageShard* shard_of(DiskIndex disk) const {
    return disk == 0 ? &first_ : disks_[disk].shard.get();
  }

  Status open(const std::string& path, bool may_salvage, storage::RecoveryReport& report) {
    const auto known = earlier_.find(path);
    const std::uint32_t expected = known == earlier_.end() ? 0 : known->second.number;
    auto opened = open_shard(path, may_salvage, report);
    if (const DiskIndex at = index_of(opened ? opened->number : expected);
        at != 0 && at < disks_.size()) {
      return fail(
          ErrorCode::kBadArgument,
          fmt::format("--disks: a disk has moved between {} and {}, and its old place has none",
                      disks_[at].path, path),
          "Correct the mounts, or remove the unused directory from --disks.");
    }
    if (opened) {
      disks_.push_back(std::move(*opened));
      return {};
    }
    Error& error = opened.error();
    if (expected == 0 || error.code == ErrorCode::kBadArgument ||
        error.code == ErrorCode::kDataDirLocked || error.code == ErrorCode::kDataDirVersion) {
      error.message.insert(0, "--disks: " + path + ": ");
      return std::unexpected(error);
    }
    disks_.push_back({.number = expected, .path = path, .why_missing = error.message});
    return {};
  }

  // Opens the disks that commands have added. No option can correct their paths, so an error never
  // prevents the start: the disk is offline, or is forgotten if no replica depends on it.
  void open_unlisted(storage::RecoveryReport& report) {
    std::set<std::string> paths;
    for (const auto& [number, label] : labels_) {
      if (is_awaited(number) && !label.path.empty() && !is_listed(label.path))
        paths.insert(label.path);
    }
    for (const std::string& path : paths) {
      auto opened = places_.size() < kMaxOnlineDisks
                        ? open_shard(path, false, report)
                        : fail(ErrorCode::kLimitReached, "the node has too many disks");
      if (opened) {
        disks_.push_back(std::move(*opened));
        continue;
      }
      log::warn("could not open a disk that was added by a command",
                {{"directory", path}, {"error", opened.error().message}});
      why_unopened_[path] = std::move(opened.error().message);
    }
  }

  // Returns whether a command has added this disk, and this start has not opened it yet.
  bool is_awaited(std::uint32_t number) const {
    return unlisted_.contains(number) && index_of(number) == disks_.size();
  }

  // Rejects the disk of another node, and one that the operator has removed from --disks.
  Status check_awaited(storage::StorageShard& shard) {
    const auto id = disk_id_of(first_);
    ANDYX_TRY(id);
    const auto row = shard.get(storage::Table::kMeta, kDiskLabelKey);
    ANDYX_TRY(row);
    const DiskLabel label = DiskLabel::parse(row->value_or(""));
    if (label.owner == id->text() && is_awaited(label.number)) return {};
    return fail(ErrorCode::kBadArgument, "the directory contains another disk");
  }

  Result<NodeDisk> open_shard(const std::string& path, bool may_salvage,
                              storage::RecoveryReport& report) {
    // The probe detects a hung disk within seconds. These limits must allow for a slow recovery.
    constexpr std::uint64_t kStartLimitMs = 900'000, kLongLimitMs = 24ULL * 3'600'000;
    const bool is_start = node_.disks == nullptr;
    const bool is_reopened = is_start && !is_listed(path);
    DirectoryTerms terms{
        .options = options_, .must_be_empty = !is_start, .must_be_disk = is_reopened};
    terms.options.directory = path;
    terms.options.accept_data_loss = may_salvage;
    terms.options.direct_io = config_.direct_io;
    for (const auto& [number, place] : places_) terms.others.push_back(place);
    if (earlier_.contains(path)) terms.mount_depth = earlier_.at(path).mount_depth;
    const auto found = std::make_shared<OpenedDirectory>();
    auto shard = IsolatedShard::open(
        {.open = [owner = storage_, terms,
                  found] { return open_disk_directory(*owner, terms, *found); },
         .probe = [owner = storage_, path] { owner->probe_disk(path); },
         .hung_ms = options_.hung_sync_ms,
         .open_limit_ms = is_start && !may_salvage ? kStartLimitMs : kLongLimitMs,
         .cancelled = &node_.stopping});
    ANDYX_TRY(shard);
    if (is_reopened) ANDYX_TRY(check_awaited(**shard));
    for (const std::string& warning : found->report.warnings)
      report.warnings.push_back(fmt::format("{}: {}", path, warning));
    if (!found->report.data_loss.empty())
      report.data_loss += fmt::format(" {}: {}", path, found->report.data_loss);
    if (!found->report.ends_proved) report.ends_proved = false;
    if (found->report.was_salvaged) report.was_salvaged = true;
    const auto number = renew_label(**shard, path, found->mount_depth, report);
    ANDYX_TRY(number);
    log::info("disk opened", {{"directory", path},
                              {"logs", found->report.logs},
                              {"replayed_bytes", found->report.replayed_bytes}});
    places_[*number] = found->place;
    IsolatedShard* const isolated = shard->get();
    return NodeDisk{.number = *number,
                    .path = path,
                    .shard = std::move(*shard),
                    .isolated = isolated,
                    .device = found->place.device};
  }

  Result<std::uint32_t> renew_label(storage::StorageShard& shard, const std::string& path,
                                    std::size_t mount_depth, storage::RecoveryReport& report) {
    const auto id = disk_id_of(first_);
    ANDYX_TRY(id);
    const auto row = shard.get(storage::Table::kMeta, kDiskLabelKey);
    ANDYX_TRY(row);
    DiskLabel label =
        *row ? DiskLabel::parse(**row)
             : DiskLabel{id->text(), labels_.empty() ? 1 : labels_.rbegin()->first + 1};
    if (label.owner != id->text() || !is_new_directory(shard)) {
      return fail(
          ErrorCode::kBadArgument, "it does not belong to the data directory " + config_.data_dir,
          "Check that --data-dir is correct and mounted. If that directory was replaced, or to reuse the disk, empty the disk.");
    }
    if (places_.contains(label.number))
      return fail(ErrorCode::kBadArgument, "it is a copy of " + places_.at(label.number).path,
                  "Remove one of the two from --disks.");
    const DiskLabel& known = labels_.try_emplace(label.number, label).first->second;
    if (!*row) ANDYX_TRY(write_durably(first_, {label.row(true)}));  // reserves the number
    if (label.starts < known.starts) {
      report.warnings.push_back(path + " is older than it was at the last start");
      report.ends_proved = false;
    }
    if (node_.disks == nullptr || !node_.disks->routed_to(label.number).empty())
      ANDYX_TRY(ends_stay_proved(first_, report.ends_proved));
    label.path = path;
    label.mount_depth = mount_depth;
    const std::uint64_t starts =
        std::exchange(label.starts, std::max(label.starts, known.starts) + 1);
    // A full disk must still open, so that its replicas can be moved.
    if (const Status written = write_durably(shard, {label.row(false)}); !written) {
      if (!*row || written.error().code != ErrorCode::kDiskFull)
        return std::unexpected(written.error());
      label.starts = starts;
    }
    labels_[label.number] = label;
    return label.number;
  }

  // Returns the disks that this start gives up.
  std::vector<DiskIndex> load_routes(const std::map<PartitionId, std::uint32_t>& stored,
                                     bool has_accepted_loss) {
    std::vector<DiskIndex> given_up;
    for (const auto& [id, number] : stored) {
      const DiskIndex disk = routes_[id] = index_of(number);
      if (disk < disks_.size()) continue;
      NodeDisk missing{.number = number, .path = labels_[number].path};
      const bool is_unlisted = unlisted_.contains(number) && !is_listed(missing.path);
      if (is_unlisted && why_unopened_.contains(missing.path))
        missing.why_missing = why_unopened_.at(missing.path);
      else if (is_unlisted || is_listed(missing.path))
        missing.why_missing = "it was replaced";
      else
        missing.why_missing = "it is not in --disks";
      if (config_.accept_data_loss && (is_unlisted || has_accepted_loss))
        log::warn("--accept-data-loss does not give up this disk",
                  {{"directory", missing.path},
                   {"why", is_unlisted ? "it has never been in --disks"
                                       : "this start has salvaged another one"},
                   {"remedy", "to give it up, run andyx-cli cluster disk give-up"}});
      else if (config_.accept_data_loss)
        given_up.push_back(disk);
      disks_.push_back(std::move(missing));
    }
    return given_up;
  }

  // Finds the data without a route, which kept_copies.h reviews later. If the replica is empty and
  // no loss was accepted, that data is all that is left of it, so it becomes the replica again.
  Status find_copies() {
    if (disks_.size() == 1 && labels_.empty()) return {};
    const auto marks = read_copy_marks(first_);
    ANDYX_TRY(marks);
    marks_ = *marks;
    for (DiskIndex disk = 0; disk < disks_.size(); ++disk) {
      storage::StorageShard* const shard = shard_of(disk);
      if (shard == nullptr) continue;
      for (const PartitionId id : stored_partitions(*shard)) {
        const DiskIndex routed = routes_.contains(id) ? routes_.at(id) : 0;
        if (routed == disk) continue;
        const auto mark = marks_.find({id, disks_[disk].number});
        if ((mark == marks_.end() || mark->second != CopyMark::kKept) &&
            shard_of(routed) != nullptr && !has_batches(*shard_of(routed), id) &&
            has_owner(*shard, id)) {
          routes_[id] = disk;
          rows_.push_back(route_row(id, disks_[disk].number));
        } else {
          copies_.insert({id, disk});
        }
      }
    }
    std::vector<bool> is_examined;
    is_examined.reserve(disks_.size());
    for (DiskIndex disk = 0; disk < disks_.size(); ++disk)
      is_examined.push_back(shard_of(disk) != nullptr &&
                            shard_of(disk)->status().error != ErrorCode::kStorageFailed);
    // Without a mark, a copy is compared with its replica, so only that of a kept one must last.
    for (const auto& [key, mark] : *marks) {
      const DiskIndex disk = index_of(key.second);
      const bool is_needed = disk < disks_.size() && is_examined[disk]
                                 ? copies_.contains({key.first, disk})
                                 : mark == CopyMark::kKept || is_listed(labels_[key.second].path);
      if (is_needed) continue;
      marks_.erase(key);
      rows_.push_back(copy_mark_row(key.first, key.second, CopyMark::kNone));
    }
    return {};
  }

  Node& node_;
  const Config& config_;
  storage::StorageShard& first_;
  const std::shared_ptr<NodeStorage> storage_;
  storage::ShardOptions options_;
  std::map<std::uint32_t, DiskLabel> labels_;
  std::map<std::string, DiskLabel> earlier_;        // by the paths at which they were last opened
  std::map<std::uint32_t, DirectoryPlace> places_;  // of the open disks
  std::set<std::uint32_t> unlisted_;
  // These are used only during the start.
  std::vector<NodeDisk> disks_;
  std::map<std::string, std::string> why_unopened_;  // by the paths of unlisted disks
  std::map<PartitionId, DiskIndex> routes_;
  CopyMarks marks_;
  std::set<EarlierCopy> copies_;
  std::vector<storage::StatePut> rows_;
};

}  // namespace

Result<std::vector<DiskIndex>> open_disks(Node& node, std::shared_ptr<NodeStorage> storage,
                                          const storage::ShardOptions& options,
                                          storage::RecoveryReport& report) {
  assert(node.disks == nullptr);
  const auto opener = std::make_shared<DiskOpener>(node, std::move(storage), options);
  auto given_up = opener->start(report);
  ANDYX_TRY(given_up);
  node.disk_commands = std::make_shared<DiskCommands>(
      node, disks_of, [opener](const std::string& path) { return opener->add(path); });
  return given_up;
}

}  // namespace andyx::server
