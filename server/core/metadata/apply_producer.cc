#include <algorithm>
#include <limits>

#include "data_generated.h"
#include "protocol/base/limits.h"
#include "server/core/metadata/apply_commands.h"
#include "server/core/metadata/command.h"
#include "server/core/metadata/replay_rules.h"

namespace andyx::server {
namespace {

constexpr std::uint32_t kLastEpoch =
    std::numeric_limits<std::uint32_t>::max() - 2 * limits::kProducerEpochsPerOpen;

std::string describe(const Topic& topic, std::string_view name) {
  return "producer " + std::string(name) + " on topic " + topic.name.path();
}

void put_fence(Topic& topic, ProducerId id, std::uint32_t epoch) {
  topic.fences.put(std::make_shared<const ProducerFence>(ProducerFence{id, epoch}));
}

// Fences of what is deleted stay: an old connection may still write. The oldest go over the bound.
void trim_fences(Topic& topic) {
  constexpr std::size_t kMost = 2 * std::size_t{limits::kMaxNamedProducersPerTopic};
  while (topic.fences.size() > kMost) {
    auto oldest = topic.fences.begin();
    while (oldest->epoch != kFencedForGood) ++oldest;  // as many live ones as the bound at most
    topic.fences.erase(ProducerId{oldest->producer_id});
  }
}

Status check_new(const Topic& topic, std::string_view name, protocol::ProducerInstance instance) {
  if (auto status = check_name(name, "the producer name"); !status) return status;
  if (instance > protocol::ProducerInstance::MAX) {
    return fail(
        ErrorCode::kBadArgument,
        "producer instance type " + std::to_string(static_cast<unsigned>(instance)) + " is unknown",
        "Specify the instance type single or multiple.");
  }
  if (topic.producers.size() >= limits::kMaxNamedProducersPerTopic) {
    return fail(ErrorCode::kLimitReached,
                "topic " + topic.name.path() + " has reached its limit of " +
                    std::to_string(topic.producers.size()) + " named producers",
                "Delete named producers that are no longer needed.");
  }
  return {};
}

Status check_instance(const Topic& topic, const ProducerRecord& record,
                      protocol::ProducerInstance instance) {
  if (record.instance == instance) return {};
  return fail(ErrorCode::kProducerConflict,
              describe(topic, record.name) + " was created with instance type " +
                  protocol::EnumNameProducerInstance(record.instance));
}

ProducerRecord create(Image& image, Topic& topic, const std::string& name,
                      protocol::ProducerInstance instance, TimeUs time_us) {
  ProducerRecord record;
  record.name = name;
  record.instance = instance;
  record.created_us = time_us;
  if (record.instance == protocol::ProducerInstance::single) {
    record.producer_id = allocate_producer_ids(image, 1, time_us);
    put_fence(topic, record.producer_id, 0);
  }
  return record;
}

void put(Image& image, Topic topic, ProducerRecord record) {
  topic.producers.put(std::make_shared<const ProducerRecord>(std::move(record)));
  put_topic(image, std::move(topic));
}

}  // namespace

// A restored backup has no record of the ids that were allocated after it, but the clock has passed
// them. Microseconds since 1970 are also exact as numbers in JavaScript.
ProducerId allocate_producer_ids(Image& image, std::uint32_t count, TimeUs time_us) {
  ProducerId first = image.next_producer_id;
  if (follows_rule(image, ReplayRule::kProducerIdsFollowClock) && time_us > 0)
    first = std::max(first, static_cast<ProducerId>(time_us));
  image.next_producer_id = first + count;
  return first;
}

Outcome CreateProducerCommand::apply(Image& image, TimeUs time_us) const {
  const auto topic = image.find_topic(topic_id);
  if (!topic) return unknown_topic(topic_id);
  if (const auto there = topic->producers.find(std::string_view(name))) {
    return {.status = check_instance(*topic, *there, instance)};
  }
  if (auto status = check_new(*topic, name, instance); !status) {
    return {.status = status};
  }
  Topic changed = *topic;
  auto record = create(image, changed, name, instance, time_us);
  put(image, std::move(changed), std::move(record));
  return {};
}

Outcome OpenProducerCommand::apply(Image& image, TimeUs time_us) const {
  const auto topic = image.find_topic(topic_id);
  if (!topic) return unknown_topic(topic_id);
  const auto& [name, instance, session, known_epoch] = spec;
  const auto there = topic->producers.find(std::string_view(name));
  if (auto status =
          there ? check_instance(*topic, *there, instance) : check_new(*topic, name, instance);
      !status) {
    return {.status = status};
  }
  const bool single = instance == protocol::ProducerInstance::single;
  if (single && there && there->epoch > kLastEpoch) {
    return refused(ErrorCode::kLimitReached, describe(*topic, name) + " has used all of its epochs",
                   "Delete the producer and create it again.");
  }
  if (single && there && there->epoch > 0 && there->session == session) {
    return {.status = {}, .result = there->producer_id};
  }
  // It was long under way: a later open has been answered since, and is not fenced by this one. Who
  // still waits for it asks again.
  const std::uint32_t epoch = there ? there->epoch : 0;
  if (single && known_epoch != kAnyProducerEpoch && known_epoch != epoch) {
    return refused(ErrorCode::kProducerBusy,
                   describe(*topic, name) +
                       " was opened concurrently by another session: its epoch is " +
                       std::to_string(epoch) + ", not " + std::to_string(known_epoch));
  }
  Topic changed = *topic;
  ProducerRecord record = there ? *there : create(image, changed, name, instance, time_us);
  if (!single) {
    if (!there) put(image, std::move(changed), std::move(record));
    return {.status = {}, .result = allocate_producer_ids(image, 1, time_us)};
  }
  record.epoch += limits::kProducerEpochsPerOpen;
  record.session = session;
  const ProducerId id = record.producer_id;
  put_fence(changed, id, record.epoch);
  put(image, std::move(changed), std::move(record));
  return {.status = {}, .result = id};
}

Outcome DeleteProducerCommand::apply(Image& image, TimeUs) const {
  const auto topic = image.find_topic(topic_id);
  if (!topic) return unknown_topic(topic_id);
  const auto there = topic->producers.find(std::string_view(name));
  if (!there) {
    return refused(ErrorCode::kUnknownProducer,
                   "topic " + topic->name.path() + " has no producer named " + name,
                   "Check the name against the topic's list of named producers.");
  }
  Topic changed = *topic;
  changed.producers.erase(std::string_view(name));
  if (there->producer_id != 0) put_fence(changed, there->producer_id, kFencedForGood);
  for (const ProducerId id : open_ids) put_fence(changed, id, kFencedForGood);
  trim_fences(changed);
  put_topic(image, std::move(changed));
  return {};
}

}  // namespace andyx::server
