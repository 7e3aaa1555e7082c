#include "server/api/group_changes.h"

#include <fmt/format.h>

#include <numeric>

#include "server/api/at_position.h"
#include "server/api/read.h"
#include "server/api/released_calls.h"
#include "server/api/share_groups.h"
#include "server/broker/assembly/coordinator_routing.h"
#include "server/broker/calls/ask.h"
#include "server/broker/group/group_coordinator.h"
#include "server/broker/group/group_listing.h"
#include "server/broker/loop/across_loops.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/session.h"
#include "server/core/group/group_settings.h"
#include "server/core/metadata/apply_commands.h"

namespace andyx::server {
namespace {

using protocol::GroupEditKind;

Status status_of_edit(GroupError error) {
  switch (error) {
    case GroupError::kNone:
      return {};
    case GroupError::kUnknownGroup:
      return fail(ErrorCode::kUnknownSubscription, "the group does not exist",
                  "Check its id and its namespace with andyx-cli group list.");
    case GroupError::kInvalidGroupId:
      return fail(ErrorCode::kBadName, "the group id is empty or too long",
                  "Specify the consumer's group.id.");
    case GroupError::kTopicDeleted:
      return fail(ErrorCode::kUnknownTopic, "the topic was deleted");
    case GroupError::kTooManyOffsets:
      return fail(ErrorCode::kLimitReached, "the tenant has no room for further offsets",
                  "Delete groups that are no longer needed.");
    case GroupError::kAhead:
      return fail(ErrorCode::kOffsetOutOfRange, "the group has a higher offset");
    default:
      return fail(
          ErrorCode::kNotEmpty, "the group has members",
          "Stop its consumers first. A consumer that has crashed remains a member until its session times out.");
  }
}

GroupError apply_edit(GroupCoordinator& coordinator, const GroupEdit& edit) {
  GroupTable& table = coordinator.table();
  if (edit.kind == GroupEditKind::delete_group) return table.delete_group(edit.group);
  std::vector<TopicPartition> partitions;
  GroupCommitRequest commit{.is_atomic = true, .forward_only = edit.forward_only};
  for (std::size_t i = 0; i < edit.offsets.partitions.size(); ++i) {
    partitions.push_back({edit.offsets.topic, edit.offsets.partitions[i]});
    if (i < edit.offsets.offsets.size())
      commit.offsets.push_back(
          {.of = partitions.back(),
           .offset = static_cast<std::int64_t>(edit.offsets.offsets[i]),
           .metadata = i < edit.offsets.metadata.size() ? edit.offsets.metadata[i] : ""});
  }
  const GroupOutcome outcome =
      edit.kind == GroupEditKind::commit
          ? table.commit(edit.group, std::move(commit), coordinator.now())
          : table.delete_offsets(edit.group, partitions, coordinator.topic_paths());
  return outcome.items.empty() ? outcome.error : std::ranges::max(outcome.items);
}

void edit_group(CoreLoop& here, GroupEdit edit, StatusDone done) {
  if (edit.kind != GroupEditKind::commit && !here.image().group_topic())
    return done(status_of_edit(GroupError::kUnknownGroup));
  const std::uint32_t partition = group_partition(edit.group, kGroupPartitions);
  locate_coordinator(
      here, partition,
      [&here, edit = std::move(edit), done = std::move(done)](const Result<NodeId>& node) mutable {
        if (!node) return done(std::unexpected(node.error()));
        ask_node(here, kGroupEditCall, *node, std::move(edit), std::move(done));
      });
}

GroupKey admitted_group(const Admission& admitted) {
  return {std::string(admitted.resource().path), std::string(admitted.resource().name)};
}

// Returns the partitions of the positions.
Result<std::vector<std::uint32_t>> check_positions(const CoreLoop& here, const Topic& topic,
                                                   const GroupOffsets& positions) {
  constexpr std::size_t kMaxTotalMetadataBytes = 4 * limits::kMiB;
  const auto invalid = [](const char* message) {
    return fail(ErrorCode::kBadArgument, message, "Correct the positions of the request.");
  };
  if (positions.partitions.empty()) return invalid("the list of positions is empty");
  std::vector<bool> is_listed(topic.partitions().size());
  for (const std::uint32_t partition : positions.partitions) {
    if (partition >= is_listed.size()) return unknown_partition(here, partition);
    if (is_listed[partition]) return invalid("a partition has more than one position");
    is_listed[partition] = true;
  }
  std::size_t bytes = 0;
  for (const std::string& metadata : positions.metadata) {
    bytes += metadata.size();
    if (metadata.size() > limits::kMaxOffsetMetadataBytes || bytes > kMaxTotalMetadataBytes)
      return invalid("the metadata exceeds 4096 bytes for a position, or 4 MiB in total");
  }
  return positions.partitions;
}

// Looks the new offsets up, and then stores them. The steps in flight keep it alive.
struct GroupResetter : std::enable_shared_from_this<GroupResetter> {
  CoreLoop* here = nullptr;
  GroupKey group;
  std::shared_ptr<const Topic> topic;
  GroupReset reset;
  Status may_create_share;
  GroupOffsets found;
  bool has_looked_up = false;
  Done<GroupOffsets> done;

  void look_up() {
    constexpr std::size_t kMaxConcurrentLookups = 64;
    const std::size_t first = found.offsets.size();
    if (first == found.partitions.size()) return find_type();
    found.offsets.resize(std::min(first + kMaxConcurrentLookups, found.partitions.size()));
    const auto all = join_outcomes(*here, [self = shared_from_this()](const Status& outcome) {
      outcome ? self->look_up() : self->finish(outcome);
    });
    for (std::size_t i = first; i < found.offsets.size(); ++i) {
      found.offsets[i] = kNoOffset;
      look_up_on_main(*here, topic->id, found.partitions[i], reset.to,
                      [&offset = found.offsets[i], all,
                       wanted = reset.positions ? reset.positions->offsets[i]
                                                : kNoOffset](const Result<FoundOffset>& one) {
                        if (!one) return all->note(std::unexpected(one.error()));
                        offset = std::min(one->offset, wanted);
                      });
    }
  }

  void find_type() {
    if (std::ranges::count(found.offsets, kNoOffset) > 0)
      return finish(fail(ErrorCode::kNotMain, "a partition has changed its main"));
    if (reset.dry_run) return finish({});
    has_looked_up = true;
    fetch_group_page(
        *here, group_partition(group, kGroupPartitions),
        {.name_space = group.name_space, .members = false, .offsets = false, .id = group.id}, {},
        [self = shared_from_this()](const Result<GroupPage>& page) {
          if (!page) return self->finish(std::unexpected(page.error()));
          const auto view = std::ranges::find(page->groups, self->group, &GroupView::key);
          self->store(view == page->groups.end() ? GroupView{.type = self->planned_type()} : *view);
        });
  }

  GroupType planned_type() const {
    const auto configs = group_config_values(here->image().group_configs, group);
    const bool is_share = find_share_subscription(group, *topic) ||
                          std::ranges::any_of(configs, [](const auto& config) {
                            return config.first.starts_with("share.");
                          });
    return is_share ? GroupType::kShare : GroupType::kClassic;
  }

  void store(const GroupView& view) {
    const auto stored = [self = shared_from_this()](const Status& status) { self->finish(status); };
    if (view.member_count > 0) return finish(status_of_edit(GroupError::kNotEmpty));
    if (view.type != GroupType::kShare)
      return edit_group(*here, {group, GroupEditKind::commit, found, reset.forward_only}, stored);
    if (reset.positions || reset.forward_only)
      return finish(fail(ErrorCode::kSubscriptionConflict,
                         "the group is a share group, which has no committed offsets",
                         "Specify a consumer group."));
    if (!may_create_share) return finish(may_create_share);
    std::vector<ShareOffset> offsets(found.offsets.size());
    for (std::size_t i = 0; i < offsets.size(); ++i)
      offsets[i] = {found.partitions[i], found.offsets[i]};
    alter_share_offsets(*here, group, topic, std::move(offsets), stored);
  }

  void finish(const Status& status) {
    found.ahead = !status && reset.forward_only && has_looked_up &&
                  status.error().code == ErrorCode::kOffsetOutOfRange;
    done(status || found.ahead ? Result<GroupOffsets>(found) : std::unexpected(status.error()));
  }
};

}  // namespace

void reset_group(Admitted<Action::kGroupConsume> admitted, GroupReset reset,
                 Done<GroupOffsets> done) {
  Session& session = admitted.session();
  const auto resetter = std::make_shared<GroupResetter>();
  const GroupKey& group = resetter->group = admitted_group(admitted);
  const Place place = Place::of_topic(admitted.image(), reset.topic);
  Status allowed = check_namespace(group.name_space);
  if (allowed) allowed = status_of_edit(check_group_id(group.id));
  if (allowed) allowed = session.access().check(session, Right::kConsume, place);
  if (!reset.dry_run)
    tell_audit(session, "group reset", group.name_space + '/' + group.id, allowed, reset.topic);
  if (!allowed) return done(std::unexpected(allowed.error()));
  const auto topic = admitted.image().topic_named(reset.topic);
  if (!topic) return done(std::unexpected(topic.error()));
  if (!reset.positions && reset.to.kind() == protocol::StartKind::time) {
    if (const Status timed = admitted.loop().node().clock.check_confirmed(); !timed)
      return done(std::unexpected(timed.error()));
  }
  auto partitions = reset.positions
                        ? check_positions(admitted.loop(), **topic, *reset.positions)
                        : named_partitions(admitted.loop(), **topic, reset.partition, reset.to);
  if (!partitions) return done(std::unexpected(partitions.error()));
  if (!session.access().permits(session, Right::kAdminister, place))
    resetter->may_create_share = check_share_creation(group, **topic);
  resetter->here = &admitted.loop();
  resetter->topic = *topic;
  resetter->found = {(*topic)->id, std::move(*partitions)};
  if (reset.positions) {
    reset.to = {protocol::StartKind::latest, kIncludeHiddenOffsets};
    resetter->found.metadata = std::move(reset.positions->metadata);
  }
  resetter->reset = std::move(reset);
  resetter->done = std::move(done);
  resetter->look_up();
}

// Subscriptions can outlive their group if the second step fails, so a repeated request deletes
// them.
void remove_group(Admitted<Action::kGroupDelete> admitted, StatusDone done) {
  const GroupKey group = admitted_group(admitted);
  if (Status valid = check_namespace(group.name_space); !valid) return done(valid);
  edit_group(
      admitted.loop(), {group, GroupEditKind::delete_group},
      [&here = admitted.loop(), group, done = std::move(done)](const Status& deleted) mutable {
        if (!deleted && deleted.error().code != ErrorCode::kUnknownSubscription)
          return done(deleted);
        delete_share_subscriptions(
            here, group.name_space, group.id,
            [deleted, done = std::move(done)](const Result<bool>& had_any) mutable {
              if (!had_any) return done(std::unexpected(had_any.error()));
              done(*had_any ? Status{} : deleted);
            });
      });
}

void remove_group_offsets(Admitted<Action::kGroupDelete> admitted, const Topic& topic,
                          StatusDone done) {
  if (Status allowed = admitted.session().access().check(
          admitted.session(), Right::kConsume, Place::of_topic(admitted.image(), topic.id));
      !allowed)
    return done(allowed);
  GroupOffsets all{topic.id, std::vector<std::uint32_t>(topic.partitions().size())};
  std::iota(all.partitions.begin(), all.partitions.end(), 0U);
  edit_group(admitted.loop(),
             {admitted_group(admitted), GroupEditKind::delete_offsets, std::move(all)},
             std::move(done));
}

void edit_group_here(CoreLoop& here, const GroupEdit& edit, StatusDone done) {
  if (edit.kind > GroupEditKind::MAX)
    return done(fail(ErrorCode::kUnsupportedVersion, "the change of the group is unknown"));
  const std::uint32_t partition = group_partition(edit.group, kGroupPartitions);
  with_group_coordinator(
      here, partition, GroupUse::kWrite,
      [edit, done = std::move(done)](Result<GroupCoordinator*> found) mutable {
        if (!found) return done(std::unexpected(found.error()));
        (*found)->respond<GroupError>(
            GroupUse::kWrite, apply_edit(**found, edit),
            [done = std::move(done)](const Result<GroupError>& applied) mutable {
              done(applied ? status_of_edit(*applied) : std::unexpected(applied.error()));
            });
      });
}

}  // namespace andyx::server
