#include "server/metadata/controller_core.h"

#include <fmt/format.h>

#include <algorithm>
#include <cassert>
#include <utility>

#include "protocol/base/limits.h"
#include "server/base/limit_monitor.h"
#include "server/core/metadata/partition_changes.h"
#include "server/core/metadata/removed_nodes.h"
#include "server/core/metadata/schema_registry.h"
#include "server/metadata/snapshot.h"

namespace andyx::server {
namespace {

// Of an append: the log is of no use any more.
bool is_final_for_log(ErrorCode code) {
  return code == ErrorCode::kStorageFailed || code == ErrorCode::kIo ||
         code == ErrorCode::kCorrupt || code == ErrorCode::kDataLoss ||
         code == ErrorCode::kUnsupportedVersion;
}

Error no_longer_decides() {
  return {ErrorCode::kNotController,
          "this node stopped being the controller before the change was applied"};
}

// A node with a Raft peer joins before it registers a start, so an unknown one has been removed.
// The controller is exempt, because it may have created or restored the metadata. So is a fork,
// which sends no `starts`. This covers the removals that are not in Image::removed_nodes.
Status check_not_removed(const Image& image, const Wish& wish, NodeId controller) {
  const auto* node = wish.get_if<RegisterNodeCommand>();
  if (node == nullptr || node->node_id == controller || image.find_node(node->node_id)) return {};
  if (node->peer_port == 0 || node->new_peer || node->starts.empty()) return {};
  return std::unexpected(removed_node_error(node->node_id));
}

// Only the controller checks this, so the entries of earlier versions still apply.
Status check_tenant_limits(MetadataUsage& usage, std::shared_ptr<const Image> before,
                           std::shared_ptr<const Image> after) {
  usage.update(std::move(before));
  const auto exceeded = usage.update(std::move(after));
  if (!exceeded) return {};
  const LimitText& text = limit_text(exceeded->kind);
  return fail(ErrorCode::kLimitReached,
              fmt::format("tenant {} can have at most {} {}", exceeded->tenant, exceeded->limit,
                          text.subject),
              std::string(text.remedy));
}

// Returns whether the proposal only changes the state of nodes and partitions. No tenant limit can
// then reject it after it was applied, so it needs no copy of the draft.
bool can_share_draft(const Proposal& proposal) {
  const Wish& wish = proposal.wish;
  return PartitionChanges::can_combine(proposal) || wish.holds<NodeLostCommand>() ||
         wish.holds<NodeFoundCommand>() || wish.holds<RegisterNodeCommand>() ||
         wish.holds<ElectMainsCommand>();
}

// Returns whether the proposal removes nothing, so that a run of such proposals can complete with
// one image. An image for each of a thousand new topics would take a gigabyte in a large cluster.
bool can_share_image(const Proposal& proposal) {
  return can_share_draft(proposal) || proposal.wish.holds<TopicProposal>();
}

}  // namespace

ControllerCore::ControllerCore(ControllerCoreOptions options) : options_(options) {}

void ControllerCore::start() {
  if (std::exchange(started_, true)) return;
  advance();
}

void ControllerCore::propose(Proposal proposal) {
  if (failure_) return refuse(proposal, *failure_);
  if (stopping_) {
    return refuse(proposal, {ErrorCode::kShuttingDown, "the controller is shutting down"});
  }
  if (!leader_.here) return hand_on(std::move(proposal));
  if (pending() >= options_.max_pending) {
    return refuse(proposal,
                  {ErrorCode::kOverloaded,
                   std::to_string(pending()) +
                       " metadata changes are already pending, which is the controller's limit"});
  }
  waiting_.push_back(std::move(proposal));
  pump();
}

void ControllerCore::stop() {
  stopping_ = true;
  refuse_waiting({ErrorCode::kShuttingDown, "the controller is shutting down"});
  maybe_stopped();
}

void ControllerCore::assume(std::shared_ptr<const Image> image) {
  if (failure_ || image->position <= image_->position || leading_ || append_in_flight_) return;
  assumed_ = image->position;
  publish(std::move(image));
  caught_up_ = true;
}

// ---- Leading ----

// Starts the next append when none is in flight.
void ControllerCore::pump() {
  while (current_ && !append_in_flight_ && !waiting_.empty()) {
    if (!fill_batch())
      complete_batch();  // nothing to write: all of it was refused or there already
  }
}

// Evaluates what waits, in order, each on the outcome of the one before. True when it has to be
// written.
bool ControllerCore::fill_batch() {
  assert(leading_ && epoch_ != 0);
  assert(batch_.empty());
  draft_ = image_;
  batch_bytes_ = 0;
  std::vector<EntryBytes> entries;
  while (!waiting_.empty() && entries.size() < limits::kMaxMetadataAppendEntries &&
         batch_bytes_ < limits::kMaxMetadataAppendBytes) {
    raise_unserved_level(entries);
    if (can_combine(0) && can_combine(1)) {
      evaluate_combined(entries);
      continue;
    }
    Proposal proposal = std::move(waiting_.front());
    waiting_.pop_front();
    const bool needs_own_image = !can_share_image(proposal);
    if (needs_own_image) close_draft();
    ControllerCompletion completion = evaluate(proposal, entries);
    batch_.push_back({std::move(proposal), std::move(completion)});
    if (needs_own_image) close_draft();
  }
  close_draft();
  if (entries.empty()) return false;
  append_in_flight_ = true;
  actions_.append = ControllerAppend{image_->position, epoch_, std::move(entries)};
  return true;
}

// No command is evaluated below the oldest served level. Stored metadata rises to it without
// waiting for offline nodes, which must be upgraded before they return. A new cluster has no nodes
// yet, and starts at the highest level.
void ControllerCore::raise_unserved_level(std::vector<EntryBytes>& entries) {
  if (draft_->feature_level >= kOldestServedLevel || draft_->cluster_id.is_zero()) return;
  const FeatureLevel level = draft_->nodes.empty() ? kSupportedFeatureLevel : kOldestServedLevel;
  // The core draws no random numbers, so the next proposal supplies the id and the time.
  const Proposal& next = waiting_.front();
  const EntryHead head{{~next.command_id.hi, ~next.command_id.lo},
                       draft_->cluster_id,
                       next.time_us,
                       draft_->chain_hash};
  entries.push_back(encode_entry(head, RaiseFeatureLevelCommand::for_all_nodes(*draft_, level)));
  batch_bytes_ += entries.back().size();
  [[maybe_unused]] const Result<Outcome> outcome = apply_in_place(entries.back());
  assert(outcome && outcome->status);
}

bool ControllerCore::can_combine(std::size_t position) const {
  if (position >= waiting_.size()) return false;
  const Proposal& proposal = waiting_[position];
  return PartitionChanges::can_combine(proposal) && !draft_->commands.find(proposal.command_id) &&
         (proposal.decided_in == 0 || proposal.decided_in == epoch_);
}

void ControllerCore::evaluate_combined(std::vector<EntryBytes>& entries) {
  PartitionChanges changes(*draft_);
  EntryHead head;
  while (can_combine(0)) {
    Proposal& proposal = waiting_.front();
    const auto status = changes.add(proposal);
    if (!status) break;
    if (*status)
      head = {proposal.command_id, draft_->cluster_id, proposal.time_us, draft_->chain_hash};
    ControllerCompletion completion{.ticket = proposal.ticket, .status = *status};
    batch_.push_back({std::move(proposal), std::move(completion)});
    waiting_.pop_front();
  }
  if (changes.empty()) return;
  entries.push_back(encode_entry(head, changes.command()));
  batch_bytes_ += entries.back().size();
  [[maybe_unused]] const Result<Outcome> outcome = apply_in_place(entries.back());
  assert(outcome && outcome->status);
}

// Both of these leave the draft as it was if the entry is rejected, because it is never written.
Result<Outcome> ControllerCore::apply_in_place(ByteSpan entry) {
  if (open_draft_ == nullptr) {
    auto copy = std::make_shared<Image>(*draft_);
    open_draft_ = copy.get();
    draft_ = std::move(copy);
  }
  const std::uint64_t chain_hash = open_draft_->chain_hash;
  Result<Outcome> outcome = apply_to_draft(*open_draft_, entry);
  if (outcome && !outcome->status) {
    --open_draft_->position;
    open_draft_->chain_hash = chain_hash;
  }
  return outcome;
}

Result<Outcome> ControllerCore::apply_to_copy(ByteSpan entry) {
  open_draft_ = nullptr;  // usage_ keeps the images that it has seen
  auto applied = apply_entry(*draft_, entry);
  if (!applied) return std::unexpected(std::move(applied.error()));
  Outcome& outcome = applied->outcome;
  if (outcome.status) outcome.status = check_tenant_limits(usage_, draft_, applied->image);
  if (outcome.status) draft_ = std::move(applied->image);
  return std::move(outcome);
}

// Gives the draft to the completions that have no image yet. The next change copies it.
void ControllerCore::close_draft() {
  open_draft_ = nullptr;
  for (auto it = batch_.rbegin(); it != batch_.rend() && !it->completion.image; ++it)
    it->completion.image = draft_;
}

namespace {

// Resolving an administrator's election is what checks the key index of the new main.
Status check_key_index(const Image& image, const ElectMainCommand& election,
                       const NodeRooms& rooms) {
  const auto topic = image.find_topic(election.topic_id);
  if (!topic || election.node == 0 || rooms.unready_indexes.empty()) return {};
  auto resolved = resolve(
      image, PartitionElect{topic->name, election.partition, election.node, election.forced},
      rooms);
  return resolved ? Status{} : std::unexpected(std::move(resolved.error()));
}

}  // namespace

// Leaves the completion's image to close_draft().
ControllerCompletion ControllerCore::evaluate(const Proposal& proposal,
                                              std::vector<EntryBytes>& entries) {
  ControllerCompletion completion{.ticket = proposal.ticket};
  // A repetition after an indeterminate append, whose entry turned out to be in the log.
  if (const auto known = draft_->commands.find(proposal.command_id)) {
    completion.result = known->result;
    return completion;
  }
  if (proposal.decided_in != 0 && proposal.decided_in != epoch_) {
    completion.status = std::unexpected(no_longer_decides());
    return completion;
  }
  completion.status = check_not_removed(*draft_, proposal.wish, leader_.node);
  if (!completion.status) return completion;
  // The controller's own elections have already waited for the key index.
  if (const auto* election = proposal.wish.get_if<ElectMainCommand>();
      election != nullptr && proposal.decided_in == 0) {
    completion.status = check_key_index(*draft_, *election, rooms_);
    if (!completion.status) return completion;
  }
  auto resolved = resolve(*draft_, proposal.wish, rooms_);
  if (!resolved) {
    completion.status = std::unexpected(std::move(resolved.error()));
    return completion;
  }
  if (!resolved->write) {
    completion.result = resolved->result;
    return completion;
  }
  EntryHead head{proposal.command_id, draft_->cluster_id, proposal.time_us, draft_->chain_hash};
  if (const auto* bootstrap = resolved->command.get_if<BootstrapCommand>()) {
    head.cluster_id = bootstrap->cluster_id;
  }
  EntryBytes entry = encode_entry(head, resolved->command);
  auto outcome = can_share_draft(proposal) ? apply_in_place(entry) : apply_to_copy(entry);
  if (!outcome) {
    completion.status = std::unexpected(std::move(outcome.error()));
    return completion;
  }
  completion.status = outcome->status;
  completion.result = outcome->result;
  if (!completion.status) return completion;  // refused before it is written: the log stays clean
  batch_bytes_ += entry.size();
  entries.push_back(std::move(entry));
  return completion;
}

void ControllerCore::on_append(const AppendResult& result) {
  assert(append_in_flight_);
  append_in_flight_ = false;
  if (failure_) return maybe_stopped();
  switch (result.outcome) {
    case AppendOutcome::kOk:
      on_appended(result);
      break;
    case AppendOutcome::kNotApplied:
      on_not_appended(result.error);
      break;
    case AppendOutcome::kIndeterminate:
      for (InBatch& one : batch_) one.proposal.perhaps_done = true;
      [[fallthrough]];
    case AppendOutcome::kMismatch:
      // Evaluated again after the log was read; the command ids tell what had been written.
      requeue_batch();
      read_until_.reset();
      current_ = false;
      break;
    case AppendOutcome::kFenced:
      requeue_batch();
      step_down();
      // Whoever holds the epoch now may still be about to find out that it should not.
      if (may_lead()) ask_again({ErrorCode::kNotController, {}});
      break;
  }
  if (!failure_) advance();
}

void ControllerCore::on_appended(const AppendResult& result) {
  assert(draft_ && draft_->position > image_->position);
  if (result.tail != draft_->position) {
    return fail_for_good({ErrorCode::kCorrupt, "the metadata log ends at " +
                                                   std::to_string(result.tail) + " instead of " +
                                                   std::to_string(draft_->position)});
  }
  entries_since_snapshot_ += draft_->position - image_->position;
  bytes_since_snapshot_ += batch_bytes_;
  usage_.update(draft_);  // or it would keep an old image in memory
  publish(draft_);
  complete_batch();
  maybe_snapshot();
}

void ControllerCore::on_not_appended(const Error& error) {
  const bool elsewhere =
      error.code == ErrorCode::kNotController || error.code == ErrorCode::kNoController;
  if (elsewhere && !error.in_vain) {
    for (InBatch& one : batch_) hand_on(std::move(one.proposal));
    batch_.clear();
    draft_.reset();
    return;
  }
  for (InBatch& one : batch_) one.completion.status = std::unexpected(error);
  complete_batch();
  if (is_final_for_log(error.code)) fail_for_good(error);
}

void ControllerCore::requeue_batch() {
  for (auto it = batch_.rbegin(); it != batch_.rend(); ++it) {
    waiting_.push_front(std::move(it->proposal));
  }
  batch_.clear();
  draft_.reset();
  if (!leader_.here) hand_on_waiting();
}

void ControllerCore::hand_on(Proposal proposal) {
  if (proposal.decided_in != 0) return refuse(proposal, no_longer_decides());
  actions_.hand_on.push_back(std::move(proposal));
}

void ControllerCore::hand_on_waiting() {
  for (Proposal& proposal : waiting_) hand_on(std::move(proposal));
  waiting_.clear();
}

void ControllerCore::publish(std::shared_ptr<const Image> image) {
  assert(image->position >= image_->position);
  image_ = std::move(image);
  actions_.publish = image_;
}

void ControllerCore::complete_batch() {
  for (InBatch& one : batch_) actions_.completions.push_back(std::move(one.completion));
  batch_.clear();
  draft_.reset();
}

void ControllerCore::maybe_snapshot() {
  if (snapshot_in_flight_ || stopping_) return;
  // A start replays the entries since the snapshot. If the image is small, snapshots are cheap.
  constexpr std::uint64_t kMinSnapshotEntries = 500;
  const std::uint64_t records = image_->partition_count + image_->subscription_count +
                                image_->scopes.size() + image_->identities.size() +
                                image_->acls.size() + image_->group_configs.size() +
                                schemas_of(*image_).bytes / limits::kKiB;
  if (entries_since_snapshot_ <
          std::min(options_.snapshot_entries, kMinSnapshotEntries + records) &&
      bytes_since_snapshot_ < options_.snapshot_bytes) {
    return;
  }
  snapshot_in_flight_ = true;
  entries_since_snapshot_ = 0;
  bytes_since_snapshot_ = 0;
  actions_.put_snapshot = image_;
}

void ControllerCore::on_put_snapshot(Position position, const Status& status) {
  snapshot_in_flight_ = false;
  if (status) actions_.trim = position;  // without one the log stays whole until the next succeeds
  maybe_stopped();
}

void ControllerCore::maybe_stopped() {
  const bool busy = append_in_flight_ || snapshot_in_flight_ || asked_ != Asked::kNothing;
  if (!stopping_ || busy) return;
  refuse_waiting({ErrorCode::kShuttingDown, "the controller is shutting down"});
  actions_.stopped = true;
}

void ControllerCore::refuse(const Proposal& proposal, const Error& error) {
  actions_.completions.push_back(
      {.ticket = proposal.ticket, .status = std::unexpected(error), .image = image_});
}

void ControllerCore::refuse_waiting(const Error& error) {
  for (const Proposal& proposal : waiting_) refuse(proposal, error);
  waiting_.clear();
}

void ControllerCore::give_up(Error error) {
  if (!failure_) fail_for_good(std::move(error));
}

void ControllerCore::fail_for_good(Error error) {
  failure_ = error;
  current_ = false;
  if (std::exchange(leading_, false)) actions_.role = false;
  for (const InBatch& one : batch_) refuse(one.proposal, error);
  batch_.clear();
  draft_.reset();
  refuse_waiting(error);
  actions_.failed = std::move(error);
  maybe_stopped();
}

// ---- Following the log, and taking over ----

namespace {

Error went_back(std::string what) {
  return {ErrorCode::kDataLoss, std::move(what) + "; the log has lost committed entries"};
}

}  // namespace

void ControllerCore::on_leader(LogLeader leader) {
  leader_ = leader;
  if (!leader.here) step_down();
  advance();
}

void ControllerCore::on_hint(Position tail) {
  hinted_ = std::max(hinted_, tail);
  advance();
}

void ControllerCore::on_wake() {
  waking_ = false;
  advance();
}

// The next question to the log, when none is open.
void ControllerCore::advance() {
  if (failure_ || stopping_) return maybe_stopped();
  if (!started_ || waking_ || asked_ != Asked::kNothing || append_in_flight_) return;
  if (load_snapshot_) {
    asked_ = Asked::kSnapshot;
    actions_.get_snapshot = true;
  } else if (current_) {
    pump();
  } else if (may_lead()) {
    take_over();
  } else if (!caught_up_ || hinted_ > image_->position) {
    ask_read();
  }
}

void ControllerCore::take_over() {
  if (epoch_ == 0) {
    asked_ = Asked::kCampaign;
    actions_.campaign = true;
    return;
  }
  if (!read_until_) {
    asked_ = Asked::kTail;
    actions_.tail = true;
    return;
  }
  if (image_->position < *read_until_) return ask_read();
  current_ = true;
  publish(image_);
  if (!std::exchange(leading_, true)) actions_.role = true;
  maybe_snapshot();
  pump();
}

void ControllerCore::ask_read() {
  assert(asked_ == Asked::kNothing && !append_in_flight_);
  asked_ = Asked::kRead;
  actions_.read = asked_from_ = image_->position;
}

// What is in flight is still answered.
void ControllerCore::step_down() {
  epoch_ = 0;
  read_until_.reset();
  current_ = false;
  caught_up_ = false;
  if (std::exchange(leading_, false)) actions_.role = false;
  if (!leader_.here) hand_on_waiting();
}

// False: the error is for good, and the controller has failed.
bool ControllerCore::ask_again(const Error& error) {
  if (!is_transient(error.code)) {
    fail_for_good(error);
    return false;
  }
  if (stopping_) {
    maybe_stopped();
  } else {
    waking_ = true;
    actions_.wake = true;
  }
  return true;
}

void ControllerCore::on_campaign(Result<ControllerEpoch> epoch) {
  asked_ = Asked::kNothing;
  if (failure_) return maybe_stopped();
  if (!epoch) {
    ask_again(epoch.error());
    return;
  }
  if (*epoch <= highest_epoch_) {
    return fail_for_good(went_back("the metadata log returned epoch " + std::to_string(*epoch) +
                                   " after epoch " + std::to_string(highest_epoch_)));
  }
  highest_epoch_ = *epoch;
  if (leader_.here) epoch_ = *epoch;
  advance();
}

void ControllerCore::on_get_snapshot(Result<std::optional<ImageSnapshotBytes>> snapshot) {
  asked_ = Asked::kNothing;
  if (failure_) return maybe_stopped();
  if (!snapshot) {
    ask_again(snapshot.error());
    return;
  }
  const Position position = *snapshot ? (*snapshot)->position : 0;
  if (trimmed_ && position <= image_->position) {
    return fail_for_good(went_back("the metadata log has no entry at " +
                                   std::to_string(image_->position) +
                                   " and its snapshot is at position " + std::to_string(position)));
  }
  if (*snapshot && position >= image_->position) {
    auto image = decode_snapshot((*snapshot)->bytes);
    if (!image) return fail_for_good(std::move(image.error()));
    if ((*image)->position != position) {
      return fail_for_good(
          {ErrorCode::kCorrupt, "the metadata snapshot for position " + std::to_string(position) +
                                    " contains position " + std::to_string((*image)->position)});
    }
    if (!image_->cluster_id.is_zero() && (*image)->cluster_id != image_->cluster_id) {
      return fail_for_good({ErrorCode::kWrongCluster, "the metadata snapshot belongs to cluster " +
                                                          (*image)->cluster_id.text() +
                                                          ", not to " + image_->cluster_id.text()});
    }
    publish(std::move(*image));
    entries_since_snapshot_ = 0;
    bytes_since_snapshot_ = 0;
  }
  load_snapshot_ = false;
  trimmed_ = false;
  caught_up_ = false;
  advance();
}

void ControllerCore::on_tail(Result<Position> tail) {
  asked_ = Asked::kNothing;
  if (failure_) return maybe_stopped();
  if (!tail) {
    ask_again(tail.error());
    return;
  }
  if (*tail < image_->position) {
    return fail_for_good(went_back("the metadata log ends at " + std::to_string(*tail) +
                                   ", but previously reached " + std::to_string(image_->position)));
  }
  if (epoch_ != 0) read_until_ = *tail;
  advance();
}

void ControllerCore::on_read(Result<std::vector<LogEntry>> entries) {
  asked_ = Asked::kNothing;
  if (failure_) return maybe_stopped();
  if (image_->position != asked_from_) return advance();  // an image was assumed meanwhile
  if (!entries && entries.error().code == ErrorCode::kOffsetOutOfRange &&
      image_->position == assumed_ && hinted_ <= assumed_) {
    caught_up_ = true;  // the log here does not know yet that it goes so far
    return advance();
  }
  if (!entries && entries.error().code == ErrorCode::kOffsetOutOfRange) {
    load_snapshot_ = true;
    trimmed_ = true;
    return advance();
  }
  if (!entries) {
    ask_again(entries.error());
    return;
  }
  if (entries->empty()) {
    if (read_until_ && image_->position < *read_until_) {
      return fail_for_good({ErrorCode::kDataLoss,
                            "the metadata log has no entry at " + std::to_string(image_->position) +
                                ", but it ends at " + std::to_string(*read_until_)});
    }
    caught_up_ = true;
    hinted_ = std::min(hinted_, image_->position);
    return advance();
  }
  apply_all(*entries);
  if (failure_) return;
  maybe_snapshot();
  advance();
}

void ControllerCore::apply_all(const std::vector<LogEntry>& entries) {
  auto image = std::make_shared<Image>(*image_);
  for (const LogEntry& entry : entries) {
    if (entry.position != image->position) {
      return fail_for_good({ErrorCode::kCorrupt, "the metadata log returned the entry at " +
                                                     std::to_string(entry.position) +
                                                     " instead of " +
                                                     std::to_string(image->position)});
    }
    auto outcome = apply_to_draft(*image, entry.bytes);
    if (!outcome) return fail_for_good(std::move(outcome.error()));
    ++entries_since_snapshot_;
    bytes_since_snapshot_ += entry.bytes.size();
  }
  publish(std::move(image));
}

bool is_transient(ErrorCode code) {
  switch (code) {
    case ErrorCode::kNotController:
    case ErrorCode::kNoController:
    case ErrorCode::kTimedOut:
    case ErrorCode::kOverloaded:
    case ErrorCode::kUnreachable:
    case ErrorCode::kConnectionLost:
    case ErrorCode::kShuttingDown:
      return true;
    default:
      return false;
  }
}

}  // namespace andyx::server
