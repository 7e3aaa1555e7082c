#include "server/stores/repairing_store.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "protocol/base/try.h"
#include "protocol/net/loop.h"
#include "server/base/log.h"
#include "server/core/metadata/apply.h"
#include "server/metadata/snapshot.h"
#include "server/stores/repair_receipt.h"

namespace andyx::server {
namespace {

constexpr Position kEntriesCopiedAtOnce = 256;

class RepairingStore final : public MetadataStore {
 public:
  RepairingStore(std::unique_ptr<MetadataStore> store, StoreRepairOptions options)
      : store_(std::move(store)),
        options_(std::move(options)),
        copy_(options_.rows),
        await_controller_until_ms_(net::boottime_ms() + options_.await_controller_ms) {}

  Result<StoreHead> head() override {
    auto head = store_->head();
    if (!head && head.error().code == ErrorCode::kDataLoss) head = store_->head();  // now empty
    // A proof holds only for the state of the store that was examined.
    if (!head || !seen_ || seen_->claim.token != head->claim.token || seen_->end != head->end) {
      can_repair_ = false;
      retry_at_ms_ = 0;
    }
    seen_ = head ? std::optional(*head) : std::nullopt;
    if (head) report_repair(receipt_.on_head(*head));
    Status usable = copy_.load();
    if (usable) usable = head ? reconcile(*head) : std::unexpected(head.error());
    if (usable) usable = complete_own_repair();
    publish();
    if (usable) return *seen_;
    may_have_lost_ = true;
    // After a power cut, the store can take longer to start than the nodes.
    if (!verified_token_)
      await_controller_until_ms_ = net::boottime_ms() + options_.await_controller_ms;
    followed_end_.reset();
    return std::unexpected(std::move(usable.error()));
  }

  Result<bool> claim(const std::string& seen, const StoreClaim& next) override {
    if (loss_) return std::unexpected(*loss_);
    if (next.holder != 0 && may_have_lost_ && options_.repairs) ANDYX_TRY(check_nobody_is_ahead());
    auto claimed = replace_claim(seen, next);
    if (claimed == true) own_token_ = next.token;
    if (claimed == true && copy_.load()) ANDYX_TRY(copy_.set_epoch(next.epoch));
    return claimed;
  }

  Result<bool> append(Position expected, const std::string& token,
                      const std::vector<EntryBytes>& entries) override {
    if (loss_) return std::unexpected(*loss_);
    ANDYX_TRY(copy_.load());
    if (expected != copy_.head().end) return false;
    auto appended = store_->append(expected, token, entries);
    if (appended != true) return appended;
    if (const Status copied = copy_.append(entries); !copied)
      return fail(ErrorCode::kTimedOut, copied.error().message);
    publish();
    return true;
  }

  Result<std::vector<EntryBytes>> read(Position from, std::uint32_t count) override {
    if (loss_) return std::unexpected(*loss_);
    auto entries = store_->read(from, count);
    if (entries && entries->empty()) ANDYX_TRY(head());  // they are trimmed, or have just been lost
    return entries;
  }

  Result<std::optional<ImageSnapshotBytes>> get_snapshot() override {
    ANDYX_TRY(head());
    return store_->get_snapshot();
  }

  // The holder keeps its claim during a loss, so that no node continues the shorter history.
  Result<bool> beat(const std::string& token) override {
    ANDYX_TRY(copy_.load());
    return store_->beat(token);
  }
  Status connect() override { return store_->connect(); }
  Status put_part(Position snapshot, std::uint64_t number, const EntryBytes& part) override {
    return store_->put_part(snapshot, number, part);
  }
  Status put_snapshot(Position snapshot) override { return store_->put_snapshot(snapshot); }
  Status trim(Position before) override { return store_->trim(before); }
  Status begin_anew(const StoreClaim& claim, Position snapshot,
                    const std::optional<StoreHead>& seen) override {
    return store_->begin_anew(claim, snapshot, seen);
  }
  std::string name() const override { return store_->name(); }
  std::string worth() const override { return store_->worth(); }
  std::string manual_repair() const override {
    return options_.manual_repair ? options_.manual_repair(version()) : store_->manual_repair();
  }

 private:
  bool is_same_store() const { return copy_.head().store_id == options_.store_id; }
  Position version() const {
    return std::max(options_.known, is_same_store() ? copy_.head().end : 0);
  }

  bool has_diverged() const { return loss_ && loss_->code == ErrorCode::kDataLoss; }

  // A node that has found a different history does not see "the same store", which stops the
  // others.
  StoreReport report() const {
    const MetadataCopy::Head& copy = copy_.head();
    return {.version = version(),
            .chain_hash = copy.end == version() ? copy.chain_hash : 0,
            .epoch = copy.epoch,
            .sees_store = seen_ && is_same_store() && options_.repairs && !has_diverged(),
            .store_token = seen_ ? seen_->claim.token : "",
            .store_version = seen_ ? seen_->end : 0,
            .wants_repair = loss_.has_value(),
            .can_repair = can_repair_};
  }
  void publish() { options_.publish(report()); }

  // Brings either the copy or the store up to date. The caller reports a store that must not be
  // repaired.
  Status reconcile(const StoreHead& head) {
    if (has_diverged()) return std::unexpected(*loss_);
    if (head.claim.holder == kMovedAway) return {};
    const bool may_repair = options_.repairs && is_same_store();
    const bool was_emptied = is_same_store() && head.end == 0;
    if (!may_repair && head.end < options_.known && !was_emptied) return {};
    const bool lost_epoch = may_repair && head.end > 0 && head.end == version() &&
                            head.claim.epoch < copy_.head().epoch;
    if (head.end >= version() && !lost_epoch) {
      loss_.reset();
      image_.reset();
      can_repair_ = false;
      return follow(head);
    }
    if (!may_repair) return lost_metadata(*this, describe_loss(head));
    if (loss_ && net::boottime_ms() < retry_at_ms_) return std::unexpected(*loss_);
    loss_ = waiting("the nodes are comparing their copies", "Wait for a few seconds.").error();
    Status repaired = repair(head);
    retry_at_ms_ = net::boottime_ms() + options_.retry_ms;
    loss_ = repaired ? std::nullopt : std::optional(repaired.error());
    return repaired;
  }

  // ---- Updating the copy ----

  Status follow(const StoreHead& head) {
    const MetadataCopy::Head& copy = copy_.head();
    // A node that has missed trimmed entries cannot compare the histories, and trusts its store.
    const bool has_gap = head.start > copy.end;
    bool continues = is_same_store();
    if (!has_gap && copy.end <= head.end && verified_token_ != head.claim.token) {
      const auto hash = store_hash_at(head, copy.end);
      ANDYX_TRY(hash);
      continues = *hash == copy.chain_hash;
      if (!continues && is_same_store()) {
        const std::string difference = fmt::format("its history differs at version {}", copy.end);
        if (verified_token_) return lost_metadata(*this, difference);
        log::warn("replacing this node's copy of the metadata with that of the store",
                  {{"why", difference}});
      }
    }
    if (has_gap || !continues || !is_same_store()) {
      const auto snapshot = store_->get_snapshot();
      ANDYX_TRY(snapshot);
      if ((*snapshot ? (*snapshot)->position : 0) != head.snapshot.value_or(0))
        return changed_meanwhile();
      ANDYX_TRY(
          copy_.reset(options_.store_id, *snapshot,
                      continues ? MetadataCopy::History::kSame : MetadataCopy::History::kOther));
    }
    verified_token_ = head.claim.token;
    while (copy.end < head.end)
      ANDYX_TRY(copy_entries(std::min(head.end - copy.end, kEntriesCopiedAtOnce)));
    ANDYX_TRY(copy_.set_epoch(head.claim.epoch));
    if (followed_end_ && head.end > followed_end_) may_have_lost_ = false;
    followed_end_ = head.end;
    if (head.snapshot <= copy.snapshot) return {};
    const auto snapshot = store_->get_snapshot();
    const bool fits = snapshot && *snapshot && (*snapshot)->position == head.snapshot &&
                      head.snapshot <= copy.end;
    return fits ? copy_.compact(**snapshot) : Status{};
  }

  Status copy_entries(Position count) {
    const auto entries = store_->read(copy_.head().end, static_cast<std::uint32_t>(count));
    ANDYX_TRY(entries);
    if (entries->empty()) return changed_meanwhile();
    Status copied = copy_.append(*entries);
    if (!copied && copied.error().code == ErrorCode::kDataLoss)
      return lost_metadata(*this, copied.error().message);
    return copied;
  }

  // The position must be between the start and the end of the store.
  Result<std::uint64_t> store_hash_at(const StoreHead& head, Position position) {
    if (position == 0) return Image().chain_hash;
    if (head.start < head.end) {
      const auto entries = store_->read(std::max(position - 1, head.start), 1);
      ANDYX_TRY(entries);
      if (entries->empty()) return changed_meanwhile();
      if (position > head.start) return hash_of_entry(entries->front());
      if (const auto entry = decode_entry(entries->front())) return entry->head.previous_hash;
    }
    const auto snapshot = store_->get_snapshot();
    ANDYX_TRY(snapshot);
    if (!*snapshot || (*snapshot)->position != position) return changed_meanwhile();
    const auto image = decode_snapshot((*snapshot)->bytes);
    ANDYX_TRY(image);
    return (*image)->chain_hash;
  }

  // ---- Repairing the store ----

  Result<StoreReports> ask_others() {
    if (!image_ || image_->position != copy_.head().end) {
      auto image = copy_.image();
      ANDYX_TRY(image);
      image_ = std::move(*image);
    }
    return options_.ask_others(*image_);
  }

  // A node that has missed the lost entries cannot see the loss, and would continue without them.
  Status check_nobody_is_ahead() {
    if (!seen_ || seen_->claim.token == own_token_) return {};
    const auto others = ask_others();
    ANDYX_TRY(others);
    for (const auto& [node, other] : *others) {
      if (other && other->version > seen_->end)
        return fail(ErrorCode::kUnreachable,
                    fmt::format("node {} has newer metadata than {}", node, name()));
      if (!other && node == seen_->claim.holder && net::boottime_ms() < await_controller_until_ms_)
        return fail(ErrorCode::kUnreachable,
                    fmt::format("waiting for node {}, which was the controller", node),
                    "Start that node, or wait for a few seconds.");
    }
    return {};
  }

  Status repair(const StoreHead& head) {
    const auto store_hash = store_hash_at(head, head.end);
    ANDYX_TRY(store_hash);
    const auto own_hash = copy_.chain_hash_at(head.end);
    ANDYX_TRY(own_hash);
    if (*own_hash && **own_hash != *store_hash)
      return lost_metadata(*this, describe_loss(head) + ", and its history differs");
    if (*own_hash && copy_.head().end == version()) can_repair_ = true;
    publish();
    const auto others = ask_others();
    ANDYX_TRY(others);
    ANDYX_TRY(compare_with_others(head, *others));
    ANDYX_TRY(check_is_repairer(*others));

    ControllerEpoch epoch = std::max(head.claim.epoch, copy_.head().epoch);
    for (const auto& [node, other] : *others) epoch = std::max(epoch, other->epoch);
    const StoreClaim claim = RepairReceipt::claim_for(options_.node, epoch + 1, head.end);
    const Position end = image_->position;
    ANDYX_TRY(put_parts(*store_, {end, encode_snapshot(*image_)}, [] {}));
    // If this takes effect despite an error, the next head shows it.
    ANDYX_TRY(store_->begin_anew(claim, end, head));
    seen_ = StoreHead{.claim = claim, .start = end, .end = end, .snapshot = end};
    can_repair_ = false;
    return {};
  }

  // All nodes must see the same store, because some could still be using another primary.
  Status compare_with_others(const StoreHead& head, const StoreReports& others) {
    std::vector<NodeId> silent;
    for (const auto& [node, other] : others) {
      if (!other) silent.push_back(node);
    }
    if (silent.size() == 1)
      return waiting(fmt::format("node {} does not respond", silent.front()),
                     "Start that node. If that is not possible: " + manual_repair());
    // A node that is starting gives no report either.
    if (!silent.empty())
      return waiting(
          fmt::format("nodes {} do not respond or are still starting", fmt::join(silent, ", ")),
          "Start all of them. If that is not possible: " + manual_repair());
    for (const auto& [node, other] : others) {
      if (!other->sees_store || other->store_token != head.claim.token ||
          other->store_version != head.end)
        return waiting(fmt::format("node {} does not see the same store", node),
                       "If this persists, and that node can reach the store: " + manual_repair());
      const auto hash = copy_.chain_hash_at(other->version);
      ANDYX_TRY(hash);
      if (!*hash || other->chain_hash == 0) continue;
      if (**hash != other->chain_hash)
        return lost_metadata(*this, fmt::format("{}, and node {} has a different history",
                                                describe_loss(head), node));
      // This node may have skipped the store's version. It can rely on the proof of a node whose
      // history it continues. That node must be older, or two nodes could rely on each other.
      if (other->can_repair && other->version < version() && copy_.head().end == version())
        can_repair_ = true;
    }
    return {};
  }

  Status check_is_repairer(const StoreReports& others) const {
    const auto rank = [](NodeId node, const StoreReport& of) {
      return std::tuple(of.version, of.can_repair, of.wants_repair, ~node);
    };
    std::pair<NodeId, StoreReport> best{options_.node, report()};
    bool has_proof = can_repair_;
    for (const auto& [node, other] : others) {
      has_proof = has_proof || other->can_repair;
      if (rank(node, *other) > rank(best.first, best.second)) best = {node, *other};
    }
    if (has_proof && best.first != options_.node)
      return waiting(fmt::format("node {} will repair it", best.first),
                     "If this persists, follow the remedy in the log of that node.");
    if (!can_repair_)
      return waiting("the nodes cannot verify that it holds an earlier state of their history",
                     manual_repair());
    return {};
  }

  // ---- Reporting a repair ----

  // Frees the claim that this node's repair has written, even if it has restarted since.
  Status complete_own_repair() {
    const StoreClaim claim = seen_->claim;
    if (claim.holder != options_.node || !RepairReceipt::found_version(claim.token)) return {};
    const StoreClaim freed{.token = Uuid::random().text(), .epoch = claim.epoch + 1};
    const auto replaced = replace_claim(claim.token, freed);
    ANDYX_TRY(replaced);
    if (*replaced) seen_->claim = freed;
    return {};
  }

  Result<bool> replace_claim(const std::string& seen, const StoreClaim& next) {
    auto replaced = store_->claim(seen, next);
    report_repair(receipt_.on_claim(seen, next, replaced));
    return replaced;
  }

  void report_repair(std::optional<Position> found_version) const {
    if (!found_version) return;
    log::warn("the metadata store had lost committed changes, and this node has repaired it",
              {{"store", name()},
               {"found_version", *found_version},
               {"restored_version", version()},
               {"remedy", "Check why the database lost data."}});
    options_.on_repaired();
  }

  std::string describe_loss(const StoreHead& head) const {
    return fmt::format("it ends at version {}, but previously had version {}", head.end, version());
  }
  std::unexpected<Error> waiting(std::string_view why, const std::string& remedy) const {
    return fail(ErrorCode::kUnreachable,
                fmt::format("{} has lost changes up to version {}, and awaits its repair: {}",
                            name(), version(), why),
                remedy);
  }
  std::unexpected<Error> changed_meanwhile() const {
    return fail(ErrorCode::kUnreachable, name() + " changed while it was being read");
  }

  const std::unique_ptr<MetadataStore> store_;
  const StoreRepairOptions options_;
  MetadataCopy copy_;
  std::uint64_t await_controller_until_ms_;
  std::optional<std::string> own_token_;       // of the last claim by this process
  std::optional<StoreHead> seen_;              // empty if the last attempt to read it has failed
  std::optional<std::string> verified_token_;  // under which the histories were last compared
  std::optional<Position> followed_end_;       // of the previous head, unless that has failed
  bool may_have_lost_ = true;  // nothing was appended since the start or the last failure

  std::optional<Error> loss_;  // why a store that has lost changes is not repaired yet
  bool can_repair_ = false;    // the copy is known to continue the history of `seen_`
  std::uint64_t retry_at_ms_ = 0;
  std::shared_ptr<const Image> image_;  // of the copy
  RepairReceipt receipt_;
};

}  // namespace

std::unique_ptr<MetadataStore> make_repairing_store(std::unique_ptr<MetadataStore> store,
                                                    StoreRepairOptions options) {
  return std::make_unique<RepairingStore>(std::move(store), std::move(options));
}

}  // namespace andyx::server
