#include "server/backup/backup_controller.h"

#include <fmt/format.h>
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <mutex>
#include <optional>
#include <ranges>
#include <utility>
#include <vector>
#include "protocol/base/try.h"
#include "server/backup/backup_round.h"
#include "server/backup/catalog.h"
#include "server/backup/job_patience.h"
#include "server/backup/object_repair.h"
#include "server/backup/topic_restore.h"
#include "server/base/log.h"
#include "server/broker/loop/node.h"
#include "server/broker/source/stored_objects.h"
#include "server/core/metadata/backup_records.h"

namespace andyx::server {
namespace {

// The name of a backup is fixed when it is written, but a chunk can be lost later, and be put back.
// Every backup from the one that wrote a chunk to the last that needs it has that chunk.
void mark_incomplete_backups(std::vector<BackupName>& backups,
                             const std::vector<DamagedObject>& damaged) {
  for (const DamagedObject& object : damaged) {
    if (object.kind != ObjectKind::kChunk || object.awaits_repair()) continue;
    for (BackupName& name : backups) {
      const BackupId id = name.id.backup;
      if (id >= object.chunk.last.backup && (object.last_backup == 0 || id <= object.last_backup))
        name.consistent = false;
    }
  }
}

std::unexpected<Error> not_leading_backups() {
  return fail(ErrorCode::kNoController,
              "the controller is changing, or has not yet read the object store",
              "Try again shortly.");
}

// Returns the restored topics of which a backup has every partition.
std::vector<TopicId> completed_restores(const Image& image, const Manifest& manifest) {
  std::vector<TopicId> completed;
  const auto is_backed_up = [&](const PartitionRecord& record) {
    return manifest.find(record.partition_id) != nullptr;
  };
  for (const Topic& topic : image.topics_by_id) {
    if (restore_source(topic) && std::ranges::all_of(topic.partitions(), is_backed_up))
      completed.push_back(topic.id);
  }
  return completed;
}

// Returns the manifest that the next backup continues: the owner's newest one that is intact.
Result<Manifest> newest_intact_manifest(ObjectStore& store, const std::vector<BackupName>& backups,
                                        const StoreOwner& owner) {
  constexpr int kMaxDamagedManifests = 8;
  for (const BackupName& name :
       std::views::reverse(backups) | std::views::take(kMaxDamagedManifests)) {
    // The backups of a former owner belong to another history, so they are not continued.
    if (name.id.backup < owner.first_backup) break;
    const auto bytes = get_existing(store, name.key());
    ANDYX_TRY(bytes);
    auto manifest = decode_object<Manifest>(bytes->span());
    if (manifest) return manifest;
    log::error("a backup is unusable, so the next one does not continue it",
               {{"object", name.key()}, {"error", manifest.error().message}});
  }
  return Manifest{};
}

}  // namespace

BackupController::BackupController(Node& node)
    : node_(node),
      store_(*node.remote->store),
      guard_(node),
      verifier_(*node.remote, node.config.backup,
                [this] {
                  const std::scoped_lock lock(mutex_);
                  has_new_damage_ = true;
                }),
      sweeper_(node),
      monitor_(node, verifier_, sweeper_) {}

void BackupController::start() {
  thread_ = net::Thread("andyx-backup", [this] { run(); });
  verifier_.start();
  monitor_.start();
}

void BackupController::stop() {
  {
    const std::scoped_lock lock(mutex_);
    is_stopping_ = true;
  }
  wake_.notify_all();
  thread_.join();
  verifier_.stop();
  sweeper_.stop();
}

bool BackupController::is_leading() const {
  return !node_.stopping && epoch_ != 0 && node_.controller->epoch() == epoch_;
}

// ---- Clients ----

void BackupController::handle(const BackupRequest& request, Done<BackupResponse> done) {
  if (!is_leading()) return done(not_leading_backups());
  if (request.step == BackupStep::kRestoreTopic || request.step == BackupStep::kList) {
    node_.remote->readers.submit([this, request, done = std::move(done)]() mutable {
      if (request.step == BackupStep::kRestoreTopic) return done(restore_topic(request));
      auto backups = list_backups(store_);
      if (!backups) return done(std::unexpected(backups.error()));
      mark_incomplete_backups(*backups, verifier_.record().damaged);
      done(BackupResponse{.state = {.backups = *backups}});
    });
    return;
  }
  // The state is older than the attempt that this request causes.
  auto current = monitor_.health();
  if (!current) return done(not_leading_backups());
  BackupState& state = current->state;
  if (request.step != BackupStep::kVerify) {
    const std::scoped_lock lock(mutex_);
    if (request.step != BackupStep::kStatus) is_requested_ = true;
    if (request.step == BackupStep::kTakeOver) takes_over_ = true;
    wake_.notify_all();
  } else if (!verifier_.request()) {
    if (!current->has(kBackupFailing)) return done(not_leading_backups());
    return done(
        fail(state.problem_code, "the backups cannot be verified: " + state.problem, state.remedy));
  }
  state.verification = verifier_.report();
  done(BackupResponse{.state = std::move(state)});
}

Result<BackupResponse> BackupController::restore_topic(const BackupRequest& request) {
  const auto command =
      plan_topic_restore(store_, *node_.controller->image(), request,
                         [this](const std::string& key) { verifier_.suspect(key); });
  ANDYX_TRY(command);
  const auto source = sweeper_.pin(command->restore.backup);
  ANDYX_TRY(source);
  const Status created = command->unreadable.empty() ? decide(command->restore) : decide(*command);
  sweeper_.unpin(command->restore.backup);
  ANDYX_TRY(created);
  return BackupResponse{.version = node_.controller->image()->position,
                        .state = {.backups = {*source}}};
}

// ---- Backups ----

void BackupController::run() {
  constexpr std::chrono::seconds kPauseBeforeRepair{1};  // each backup delays commits
  net::Instant due, last_ended;
  for (std::unique_lock lock(mutex_); !is_stopping_;) {
    if (const ControllerEpoch epoch = node_.stopping ? 0 : node_.controller->epoch();
        epoch_.exchange(epoch) != epoch) {
      end_term();
      sweeper_.set_backups({});
      monitor_.reset(epoch);
      is_requested_ = takes_over_ = false;
      due = {};
    }
    if (std::exchange(has_new_damage_, false))
      due = std::min<net::Instant>(due, last_ended + kPauseBeforeRepair);
    if (epoch_ != 0 && (is_requested_ || net::steady_now() >= due)) {
      const bool is_urgent = std::exchange(is_requested_, false),
                 takes_over = std::exchange(takes_over_, false);
      lock.unlock();
      due = attempt(is_urgent, takes_over);
      last_ended = net::steady_now();
      lock.lock();
    } else if (!node_.stopping && guard_.is_due()) {
      lock.unlock();
      guard_.check();
      lock.lock();
    } else {
      wake_.wait_for(lock, std::chrono::milliseconds(250),
                     [this] { return is_stopping_ || (is_requested_ && epoch_ != 0); });
    }
  }
}

void BackupController::end_term() {
  term_.reset();
  upkeep_owner_ = 0;
  verifier_.reset({});
  sweeper_.reset({}, {});
}

net::Instant BackupController::attempt(bool is_urgent, bool takes_over) {
  const std::chrono::milliseconds interval(node_.config.backup.interval_ms), retry(10'000);
  const net::Instant began = net::steady_now();
  const TimeUs began_us = net::wall_time_us();
  monitor_.attempt_begins();
  Result<BackupId> outcome = back_up(is_urgent, takes_over);
  const bool is_read_only = !outcome && outcome.error().code == ErrorCode::kReadOnly;
  if (is_read_only) end_term();
  if (!node_.stopping && (is_read_only || guard_.is_due())) guard_.check();
  // A cluster that accepts no writes cannot take the store over either.
  if (!outcome && guard_.reason())
    outcome =
        fail(ErrorCode::kReadOnly, guard_.reason()->message, guard_.reason()->specific_remedy);
  if (is_leading()) monitor_.attempt_ended(began_us, outcome);
  if (term_) start_sweep();
  return began + (term_ || is_read_only ? interval : std::min(interval, retry));
}

// After a failure of the store, the term is loaded again, because a write may have taken effect.
Result<BackupId> BackupController::back_up(bool is_urgent, bool takes_over) {
  ANDYX_TRY(node_.clock.check_undisputed());  // A restore selects a backup by its time.
  PatientStore store(store_, job_patience([this] { return is_leading(); }));
  if (takes_over || (term_ && !check_owner(store, term_->owner.number, term_->owner.cluster)))
    term_.reset();
  if (!term_) ANDYX_TRY(load(store, takes_over));
  const std::shared_ptr<const StoredBackup> previous = term_->newest;
  ObjectRepair repair(node_, verifier_, [this] { return is_leading(); });
  const Manifest continued = repair.prepare(*previous);

  const BackupId recorded =
      recorded_backup(*node_.controller->image()).value_or(RecordedBackup{}).backup;
  const BackupRequest request{.controller_epoch = epoch_,
                              .backup = std::max(recorded + 1, term_->owner.first_backup),
                              .owner = term_->owner.number,
                              .time_us = net::wall_time_us(),
                              .is_urgent = is_urgent};
  BackupRound round(node_, request, [this] { return is_leading(); });
  round.take_cut();
  StoredBackup next{.name = {.id = {request.backup, net::environment().random()},
                             .time_us = request.time_us,
                             .is_root = !previous->is_own()},
                    .manifest = round.upload(continued, repair.restarted_logs()),
                    .image = previous->image,
                    .image_time_us = previous->image_time_us};
  const bool has_new_image = round.image().position != term_->unchanged_at;
  if (has_new_image) next.manifest.image = next.name.id;
  sweeper_.note_dependencies(request.backup, round.image());
  for (const auto& [topic, messages] : round.lost_messages())
    sweeper_.keep({previous->name.id.backup, topic, messages});
  StoreUpkeep& upkeep = next.manifest.upkeep;
  upkeep = {upkeep_owner_, sweeper_.record(), verifier_.record(), sweeper_.kept()};
  const Status is_intact = repair.check(next, upkeep.verification.damaged);
  const Status consistency = round.consistency() ? is_intact : round.consistency();
  next.name.image = next.manifest.image.backup;
  next.name.consistent = consistency.has_value();
  next.name.is_root = next.name.is_root || round.is_root();

  if (has_new_image || next.manifest.logs != previous->manifest.logs ||
      has_unsaved_upkeep(upkeep) || repair.has_replaced_objects() ||
      (consistency && (is_urgent || !previous->name.consistent))) {
    const Status written = write_backup(round.image(), std::move(next));
    if (!written) {
      start_sweep();  // a full store accepts no backup until the expired ones are deleted
      term_.reset();
    }
    ANDYX_TRY(written);
    repair.finish();
  }
  round.adopt();
  ANDYX_TRY(consistency);
  return term_->newest->name.id.backup;
}

// The next controller must know of damage, and must not lose much of the running time.
bool BackupController::has_unsaved_upkeep(const StoreUpkeep& upkeep) const {
  constexpr std::uint64_t kMaxUnsavedMs = 3'600'000;
  const StoreUpkeep& saved = term_->newest->manifest.upkeep;
  return upkeep.verification.damaged != saved.verification.damaged ||
         upkeep.retention.running_ms > saved.retention.running_ms + kMaxUnsavedMs;
}

Status BackupController::load(ObjectStore& store, bool takes_over) {
  const auto image = node_.controller->image();
  const auto recorded = recorded_backup(*image);
  const RecordedBackup last = recorded.value_or(RecordedBackup{});
  auto owner = takes_over && !last.is_drill()
                   ? take_over(store, node_.cluster_id, last.backup)
                   : read_or_repair_owner(store, *image, upkeep_owner_ != 0);
  if (owner && owner->number == 0)
    owner = recorded ? owner_is_missing() : claim_unused(store, node_.cluster_id);
  ANDYX_TRY(owner);
  const auto backups = list_backups(store);
  ANDYX_TRY(backups);
  sweeper_.set_backups(*backups);
  if (last.is_drill())
    return fail(ErrorCode::kReadOnly,
                "this cluster was restored with --read-only, so it never changes the object store",
                "To replace a lost cluster, restore it again with --take-over.");
  if (owner->cluster != node_.cluster_id.text()) return owned_by_other(*owner);
  StoredBackup newest;
  if (!backups->empty() && backups->back().id.backup >= owner->first_backup)
    newest.name = backups->back();
  const ObjectId id = newest.name.id;
  if (id.backup > last.backup || (id.backup == last.backup && id.nonce != last.nonce))
    return fail(
        ErrorCode::kReadOnly,
        fmt::format(
            "the object store has backup {}, which this cluster has not taken: its disks or metadata were rolled back, or a copy of it is running",
            id.backup),
        kTakeOverRemedy);
  if (const auto consistent = newest_consistent(*backups)) monitor_.found_backup(*consistent);
  auto manifest = newest_intact_manifest(store, *backups, *owner);
  ANDYX_TRY(manifest);
  newest.manifest = std::move(*manifest);
  if (upkeep_owner_ != owner->number) resume_upkeep(newest.manifest.upkeep, owner->number);
  monitor_.found_owner();
  term_ = Term{*owner, std::make_shared<const StoredBackup>(std::move(newest))};
  return {};
}

// A new owner may have a copy of the store, so it verifies everything. It also keeps all backups
// for a whole retention period.
void BackupController::resume_upkeep(StoreUpkeep upkeep, std::uint64_t owner) {
  if (upkeep.owner != owner) {
    upkeep.retention = {.restores = std::move(upkeep.retention.restores)};
    upkeep.verification = {.damaged = std::move(upkeep.verification.damaged)};
    for (DamagedObject& object : upkeep.verification.damaged) object.is_lost = false;
  }
  upkeep_owner_ = owner;
  sweeper_.reset(std::move(upkeep.retention), std::move(upkeep.kept));
  verifier_.reset(std::move(upkeep.verification));
}

Status BackupController::check_unchanged(ObjectStore& store) const {
  ANDYX_TRY(check_owner(store, term_->owner.number, term_->owner.cluster));
  const auto later = list_backups(store, term_->newest->name.key());
  ANDYX_TRY(later);
  if (later->empty() || later->back().id.backup < term_->owner.first_backup) return {};
  return fail(ErrorCode::kOverloaded, "another controller has written a backup meanwhile",
              "The backup is repeated automatically.");
}

// It outlasts a throttled store, because a failure would discard the uploads of all nodes.
Status BackupController::write_backup(const Image& image, StoredBackup backup) {
  if (!is_leading()) return not_leading_backups();
  PatientStore store(
      store_, {.duration = std::chrono::minutes(2), .is_wanted = [this] { return is_leading(); }});
  ANDYX_TRY(check_unchanged(store));
  const BackupName& name = backup.name;
  if (backup.manifest.image == name.id) {
    backup.image = std::make_shared<const Image>(image);
    backup.image_time_us = name.time_us;
    ANDYX_TRY(put_bytes(store, object_key(kImageFolder, name.id), backup.encode_image()));
  }
  const RecordBackupCommand record{name.id.backup, name.id.nonce,
                                   completed_restores(image, term_->newest->manifest)};
  ANDYX_TRY(decide(record));
  ANDYX_TRY(put_bytes(store, name.key(), encode_object(backup.manifest)));
  sweeper_.add_backup(name);
  term_->newest = std::make_shared<const StoredBackup>(std::move(backup));
  term_->unchanged_at = record.restored.empty() ? image.position + 1 : 0;
  verifier_.follow(term_->newest);
  return {};
}

Status BackupController::decide(Wish wish) {
  if (!is_leading()) return not_leading_backups();
  const net::Promise<Status> decided;
  node_.controller->decide(std::move(wish),
                           [decided](Status status) { decided.set(std::move(status)); });
  while (!decided.wait_for(std::chrono::milliseconds(100))) {
    if (!is_leading()) return not_leading_backups();
  }
  return is_leading() ? decided.get() : not_leading_backups();
}

void BackupController::start_sweep() {
  PatientStore store(store_, job_patience([this] { return is_leading(); }));
  if (!sweeper_.is_due() || !is_leading() || !check_unchanged(store)) return;
  // The listing also finds manifests whose write was reported as failed.
  const auto backups = list_backups(store);
  // Only the newest manifest protects the objects that the next backup needs.
  if (!backups || backups->empty() || backups->back() != term_->newest->name) return;
  sweeper_.start(*backups, term_->owner,
                 [this, epoch = epoch_.load()] { return is_leading() && epoch_ == epoch; });
}

}  // namespace andyx::server
