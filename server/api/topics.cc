#include "server/api/topics.h"

#include <algorithm>
#include <utility>

#include "server/api/at_position.h"
#include "server/api/offsets.h"
#include "server/api/pending_outputs.h"
#include "server/api/released_calls.h"
#include "server/broker/assembly/routing.h"
#include "server/broker/calls/ask_mains.h"
#include "server/broker/calls/follow.h"
#include "server/broker/keys/partition_keys.h"
#include "server/broker/loop/dropped.h"
#include "server/broker/replica/holds.h"
#include "server/broker/replica/mirror_problems.h"
#include "server/broker/session/session.h"
#include "server/broker/subscription/subscription_start.h"
#include "server/core/metadata/protection.h"

namespace andyx::server {
namespace {

// ---- Describing ----

PartitionDescription describe(Partition& partition) {
  const LostMessages& lost = partition.lost_messages();
  const auto mirror = mirror_health(partition);
  const Offset start = partition.core().start_offset(), end = partition.core().committed_offset();
  return {start,
          end,
          partition.stored_bytes(),
          {},
          partition.replica_offsets(),
          lost.count(),
          lost.ranges(),
          broker_of(partition.loop()).healing().damaged_copies(partition.id()),
          partition.cursor_log().expired_dead_letters().count,
          partition.retention().held_back_by(),
          partition.location().local_start() - partition.core().start_offset(),
          partition.tier().uploaded_offset(),
          partition.tier().remote_bytes(),
          partition.topic().effective.key_index
              ? static_cast<std::int64_t>(partition.keys().indexer().indexed_offset())
              : -1,
          list_holds(partition),
          mirror ? mirror->text() : "",
          end - std::min(start, end) - partition.reader().stored_messages()};
}

std::shared_ptr<TopicDescription> empty_description(const std::shared_ptr<const Topic>& topic) {
  return std::make_shared<TopicDescription>(
      TopicDescription{topic, std::vector<PartitionDescription>(topic->partitions().size())});
}

// Asks every partition at its main.
void describe(CoreLoop& here, const std::shared_ptr<const Topic>& topic,
              Done<TopicDescription> done) {
  const auto into = empty_description(topic);
  ask_each_main(here, kTopicDescribeCall, *topic, {into},
                [into, done = std::move(done)](const Responses<void>& mains) mutable {
                  for (const PartitionRecord& record : into->topic->partitions()) {
                    if (const Status& described = mains.at(record.main); !described)
                      into->partitions[record.index].note =
                          main_is_silent(record.main, described.error());
                  }
                  done(std::move(*into));
                });
}

}  // namespace

void describe_topic(Admitted<Action::kTopicDescribe> admitted, Done<TopicDescription> done) {
  auto topic = admitted.image().topic_named(admitted.resource().path);
  if (!topic) return done(std::unexpected(topic.error()));
  describe(admitted.loop(), *topic, std::move(done));
}

void find_unused_topic(CoreLoop& here, const std::string& path,
                       std::move_only_function<void(TopicId)> done) {
  here.net_loop().post([&here, path, found = std::move(done)]() mutable {
    const auto topic = here.image().topic_named(path);
    if (!topic) return found(0);
    describe(here, *topic, [next = std::move(found)](const Result<TopicDescription>& all) mutable {
      const auto is_unused = [](const PartitionDescription& each) {
        return each.note.empty() && each.committed == 0 && each.bytes == 0;
      };
      next(all && std::ranges::all_of(all->partitions, is_unused) ? all->topic->id : 0);
    });
  });
}

void describe_topic_here(FromNode admitted, std::string name, Position version,
                         Done<TopicDescription> done) {
  CoreLoop& here = admitted.loop();
  after_image(here, version,
              [&here, name = std::move(name), done = std::move(done)](const Status& known) mutable {
                if (!known) return done(std::unexpected(known.error()));
                auto topic = here.image().topic_named(name);
                if (!topic) return done(std::unexpected(topic.error()));
                const auto into = empty_description(*topic);
                describe_partitions_here(here, {into},
                                         [into, done = std::move(done)](const Status&) mutable {
                                           done(std::move(*into));
                                         });
              });
}

void describe_partitions_here(CoreLoop& here, const DescribeRequest<TopicDescription>& request,
                              StatusDone done) {
  for_each_partition(
      here, request.into->topic,
      [into = request.into](Partition& partition, std::uint32_t index) {
        into->partitions[index] = describe(partition);
      },
      [done = std::move(done)]() mutable { done({}); },
      [into = request.into](std::uint32_t index, const std::string& why) {
        into->partitions[index].note = "the partition cannot be opened on its main: " + why;
      });
}

// ---- Changing ----

void create_topic(Admitted<Action::kTopicCreate> admitted, TopicProposal topic,
                  Done<TopicDescription> done) {
  auto name = TopicName::parse(admitted.resource().path);
  if (!name) return done(std::unexpected(name.error()));
  topic.name = std::move(*name);
  CoreLoop& here = admitted.loop();
  here.node().controller->create_topic(
      std::move(topic),
      [&here, done = std::move(done)](Result<std::shared_ptr<const Topic>> created) mutable {
        if (!created) return done(std::unexpected(created.error()));
        when_all_know(here, [&here, created = *created, done = std::move(done)]() mutable {
          describe(here, created, std::move(done));
        });
      });
}

// A start that failed (a full disk, a main that is away) is made up for when it is asked for again:
// the description is true anyhow.
void alter_topic(Admitted<Action::kTopicAlter> admitted, TopicAlteration change,
                 Done<TopicDescription> done) {
  auto name = TopicName::parse(admitted.resource().path);
  if (!name) return done(std::unexpected(name.error()));
  change.name = std::move(*name);
  CoreLoop& here = admitted.loop();
  auto before = here.image().find_topic(change.name);
  here.node().controller->alter_topic(
      std::move(change), [&here, before, done = std::move(done)](
                             Result<std::shared_ptr<const Topic>> changed) mutable {
        if (!changed) return done(std::unexpected(changed.error()));
        if (before && before->effective.dedup_window_ms > 0 &&
            before->partitions().size() < (*changed)->partitions().size())
          report_moved_ids(here.node(), before->id, before->effective.dedup_window_ms);
        after_all_loops(
            here.node(), here, [&here, topic = *changed, done = std::move(done)]() mutable {
              const TopicId id = topic->id;
              const auto partitions = static_cast<std::uint32_t>(topic->partitions().size());
              when_ready_on_mains(
                  here, id, 0, 0, partitions,
                  [&here, topic = std::move(topic), done = std::move(done)](const Status&) mutable {
                    describe(here, topic, std::move(done));
                  });
            });
      });
}

void delete_topic(Admitted<Action::kTopicDelete> admitted, bool drop_outputs, StatusDone done) {
  CoreLoop& here = admitted.loop();
  const auto by_id = here.image().find_topic(admitted.resource().topic);
  const auto name =
      by_id ? Result<TopicName>(by_id->name) : TopicName::parse(admitted.resource().path);
  if (!name) return done(std::unexpected(name.error()));
  const TopicDeletion deletion{*name, by_id ? by_id->id : 0};
  const auto topic = here.image().find_topic(*name);
  // The controller reports an unknown or protected topic.
  if (drop_outputs || !topic || topic->effective.is_protected)
    return propose(here, deletion, std::move(done));
  await_written_outputs(here, topic->id,
                        [&here, deletion, next = std::move(done)](const Status& written) mutable {
                          if (!written) return next(written);
                          propose(here, deletion, std::move(next));
                        });
}

void configure_topic(Admitted<Action::kSettingsSet> admitted, TopicConfigChange change,
                     StatusDone done) {
  const auto topic = admitted.image().topic_named(admitted.resource().path);
  if (!topic) return done(std::unexpected(topic.error()));
  propose(admitted.loop(), ConfigureTopicCommand{(*topic)->id, std::move(change)}, std::move(done));
}

// ---- Finding ----

namespace {

TopicProposal automatic_topic(const CoreLoop& here, const TopicName& name) {
  return {name, here.node().config.default_partitions, IfExists::kAnswer, true};
}

using Found = std::move_only_function<void(const WantedTopics&)>;

bool is_missing(const WantedTopic& one) {
  return !one.topic && one.topic.error().code == ErrorCode::kUnknownTopic;
}

// Creates the missing ones from `first` on, one after the other.
void create_missing(CoreLoop& here, std::shared_ptr<WantedTopics> wanted,
                    WantedTopics::iterator first, Found done) {
  const auto next = std::find_if(first, wanted->end(), is_missing);
  if (next == wanted->end()) return done(*wanted);
  auto created = [&here, wanted, next,
                  done = std::move(done)](Result<std::shared_ptr<const Topic>> topic) mutable {
    const bool there = topic.has_value();
    auto go_on = [&here, wanted, next, topic = std::move(topic), done = std::move(done)]() mutable {
      next->topic = std::move(topic);
      create_missing(here, std::move(wanted), next + 1, std::move(done));
    };
    if (there)
      when_all_know(here, std::move(go_on));
    else
      here.net_loop().post(std::move(go_on));
  };
  here.node().controller->auto_create_topic(
      *TopicName::parse(next->name), here.node().config.default_partitions, std::move(created));
}

}  // namespace

void find_topics(Admitted<Action::kFindTopics> admitted, const std::vector<std::string>& names,
                 bool for_produce, Found done) {
  CoreLoop& here = admitted.loop();
  auto wanted = std::make_shared<WantedTopics>();
  for (const std::string& name : names) {
    const Status may = check_topic(admitted, name, for_produce);
    wanted->push_back({name, may ? here.image().topic_named(name) : std::unexpected(may.error())});
  }
  if (for_produce && here.node().config.auto_create_topics)
    return create_missing(here, wanted, wanted->begin(), std::move(done));
  for (WantedTopic& one : *wanted) {
    if (!for_produce || !is_missing(one)) continue;
    one.topic =
        fail(ErrorCode::kCreationNotAllowed,
             one.topic.error().message + ", and this node does not create topics automatically",
             "Check the topic name. If it is correct, create the topic before you produce to it.");
  }
  done(*wanted);
}

bool may_auto_create(const Admitted<Action::kFindTopics>& admitted, const TopicName& name) {
  Session& session = admitted.session();
  const CoreLoop& here = admitted.loop();
  return here.node().config.auto_create_topics &&
         session.access().permits(session, kAutoCreate,
                                  Place::of_topic(here.image(), name.path())) &&
         try_out(here.image(), automatic_topic(here, name)).has_value();
}

void auto_create_topic(const Admitted<Action::kFindTopics>& admitted, const TopicName& name,
                       TopicConfigChange config, StatusDone done) {
  if (!may_auto_create(admitted, name)) {
    return done(fail(ErrorCode::kCreationNotAllowed,
                     "topic " + name.path() + " cannot be created automatically"));
  }
  TopicProposal topic = automatic_topic(admitted.loop(), name);
  topic.config = std::move(config);
  propose(admitted.loop(), std::move(topic), std::move(done));
}

Result<std::vector<const Topic*>> list_topics(Admitted<Action::kTopicList> admitted,
                                              std::string_view prefix, std::string_view after,
                                              std::size_t most) {
  const Session& session = admitted.session();
  const auto& all = admitted.image().topics;
  auto it = all.begin();
  if (!after.empty()) {
    const auto name = TopicName::parse(after);
    if (!name) return std::unexpected(name.error());
    it = first_behind(all, *name);
  }
  std::vector<const Topic*> topics;
  for (; it != all.end() && topics.size() < most; ++it) {
    if (it->name.path().starts_with(prefix) && session.access().shows(session, *it))
      topics.push_back(&*it);
  }
  return topics;
}

// ---- Emptying ----

namespace {

AtPosition purge(std::shared_ptr<const Topic> topic, const protocol::Start& before,
                 std::vector<std::uint32_t> partitions) {
  const auto work = [](Partition& partition, Offset to,
                       const std::function<void(const Status&)>& done) {
    delete_below(partition, to, [done](const Result<Offset>& start) {
      done(start ? Status{} : std::unexpected(start.error()));
    });
  };
  return {.topic = std::move(topic),
          .position = before,
          .partitions = std::move(partitions),
          .work = work};
}

}  // namespace

void purge_topic(Admitted<Action::kTopicPurge> admitted, const protocol::Start& before,
                 std::int32_t partition, StatusDone done) {
  const auto topic = admitted.image().topic_named(admitted.resource().path);
  if (!topic) return done(std::unexpected(topic.error()));
  // Each main checks this too, but one with older metadata could purge its partitions.
  if (auto allowed = check_unprotected(admitted.image(), **topic); !allowed) return done(allowed);
  if (before.kind() == protocol::StartKind::time) {  // It may be relative to this node's clock.
    if (auto timed = admitted.loop().node().clock.check_confirmed(); !timed) return done(timed);
  }
  auto partitions = named_partitions(admitted.loop(), **topic, partition, before);
  if (!partitions) return done(std::unexpected(partitions.error()));
  at_position_on_mains(admitted.loop(), kPurgeCall, purge(*topic, before, std::move(*partitions)),
                       std::move(done));
}

void purge_topic_here(FromNode admitted, std::string_view name, const protocol::Start& before,
                      std::vector<std::uint32_t> partitions, StatusDone done) {
  const auto topic = admitted.image().topic_named(name);
  if (!topic) return done(std::unexpected(topic.error()));
  if (auto good = check_position(before); !good) return done(good);
  at_position_here(admitted.loop(), purge(*topic, before, std::move(partitions)), std::move(done));
}

}  // namespace andyx::server
