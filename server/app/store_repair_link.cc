#include "server/app/store_repair_link.h"

#include <chrono>
#include <utility>

#include "protocol/base/try.h"
#include "server/app/cluster_entry.h"
#include "server/app/manual_repair.h"
#include "server/broker/loop/node.h"
#include "server/cluster/introductions.h"
#include "server/cluster/prober.h"
#include "server/core/metadata/content_hash.h"

namespace andyx::server {
namespace {

constexpr std::uint32_t kCopyWriteTimeoutMs = 2'000;

// Keeps itself alive until the write has ended, because its caller may not wait that long.
struct CopyWrite final : storage::WriteObserver {
  void on_written(std::vector<storage::WriteResult> results) override {
    const auto keep = std::move(self);
    outcome.set(results.front().error);
  }

  std::shared_ptr<CopyWrite> self;
  net::Promise<ErrorCode> outcome;
};

// With this code, the node gets the metadata from the other nodes instead.
std::unexpected<Error> cannot_copy(std::string_view why) {
  return fail(ErrorCode::kUnreachable,
              "cannot save the metadata on this node's disk: " + std::string(why),
              "Check the disk and its free space.");
}

}  // namespace

StoreRepairOptions StoreRepairLink::options(const Uuid& cluster_id, Position known) {
  const auto self = shared_from_this();
  const Config& config = node_->config;
  StoreRepairOptions options;
  options.node = config.node_id;
  options.store_id = ContentHash().id(cluster_id).text(config.metadata_store.url).finish();
  options.known = known;
  options.repairs = config.metadata_store.repair;
  options.rows.read = [self](const std::string& key) { return self->read(key); };
  options.rows.write = [self](std::vector<storage::StatePut> puts) {
    return self->write(std::move(puts));
  };
  options.ask_others = [self](const Image& image) { return self->ask_others(image); };
  options.publish = [self](const StoreReport& report) {
    const std::scoped_lock lock(self->mutex_);
    if (self->node_ != nullptr)
      self->node_->introductions->with([&](Whereabouts& all) { all.card().store = report; });
  };
  options.on_repaired = [self] {
    const std::scoped_lock lock(self->mutex_);
    if (self->node_ != nullptr) ++self->node_->metadata_store_repairs;
  };
  options.manual_repair = [config](Position version) {
    return manual_repair_remedy(config, version);
  };
  return options;
}

void StoreRepairLink::close() {
  const std::scoped_lock lock(mutex_);
  node_ = nullptr;
}

Status StoreRepairLink::check_disk() {
  if (node_ == nullptr) return cannot_copy("the node is stopping");
  if (overdue_ && !overdue_->wait_for({})) return cannot_copy("a write takes too long");
  overdue_.reset();
  return {};
}

Result<std::optional<std::string>> StoreRepairLink::read(const std::string& key) {
  const std::scoped_lock lock(mutex_);
  ANDYX_TRY(check_disk());
  auto row = node_->shard->get(storage::Table::kMeta, key);
  if (!row) return cannot_copy(row.error().message);
  return row;
}

Status StoreRepairLink::write(std::vector<storage::StatePut> puts) {
  const std::scoped_lock lock(mutex_);
  ANDYX_TRY(check_disk());
  const auto pending = std::make_shared<CopyWrite>();
  pending->self = pending;
  if (const Status submitted =
          node_->shard->submit({.appends = {}, .puts = std::move(puts)}, *pending);
      !submitted) {
    pending->self.reset();
    return cannot_copy(submitted.error().message);
  }
  overdue_ = pending->outcome;
  overdue_->wait_for(
      std::chrono::milliseconds(node_->config.failure_timeout.scale(kCopyWriteTimeoutMs)));
  ANDYX_TRY(check_disk());
  if (const ErrorCode error = pending->outcome.get(); error != ErrorCode::kOk)
    return cannot_copy(error_info(error).name);
  return {};
}

StoreReports StoreRepairLink::ask_others(const Image& image) {
  const std::scoped_lock lock(mutex_);
  // A node at a new address may be a copy, so it neither contacts the old addresses nor repairs.
  if (node_ == nullptr ||
      node_->introductions->with([](const Whereabouts& all) { return all.moving(); }))
    return {{kMovedAway, std::nullopt}};
  StoreReports reports;
  std::vector<Sighting> targets;
  for (const NodeRecord& other : image.nodes) {
    if (other.id == node_->config.node_id || (other.roles & kMetadataRole) == 0) continue;
    reports[other.id] = std::nullopt;
    if (!other.left_behind) targets.push_back({address_of(endpoint_of(other)), false, other.id});
  }
  for (const Sighting& sighting :
       probe_now(link_options(*node_), node_->introductions->card(), false, std::move(targets))) {
    if (!sighting.answer || !sighting.problem.empty()) continue;
    const NodeCard& card = sighting.answer->card;
    // A node that is not admitted yet has not read its copy.
    if (card.cluster_id == image.cluster_id && card.endpoint.node == sighting.expected_node &&
        card.admitted)
      reports[sighting.expected_node] = card.store;
  }
  return reports;
}

}  // namespace andyx::server
