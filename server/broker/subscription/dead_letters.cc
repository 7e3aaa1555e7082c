#include "server/broker/subscription/dead_letters.h"

#include <algorithm>
#include <array>
#include <cassert>
#include <utility>

#include "protocol/auth/dead_letter_topic.h"
#include "protocol/base/expiry_header.h"
#include "protocol/batch/batch_builder.h"
#include "server/base/log.h"
#include "server/broker/calls/follow.h"
#include "server/broker/loop/dropped.h"
#include "server/broker/subscription/internal_producer.h"
#include "server/broker/subscription/subscribed_log.h"
#include "server/core/cluster/problem_kinds.h"

namespace andyx::server {
namespace {

constexpr std::uint64_t kRetryMs = 1'000;

// Returns a producer id that the metadata never assigns. Each source partition counts its own
// sequence, and several of them share a dead-letter partition if that topic has fewer partitions.
// With a common id, the letters of one would be dropped as duplicates of the letters of another.
ProducerId internal_producer(SubscriptionId id, std::uint32_t partition) {
  return kInternalProducers | (ProducerId{partition} + 1) << 32 | id;
}

// Returns the batch that holds `offset`, or null.
const SharedBytes* batch_with(const std::vector<SharedBytes>& batches, Offset offset) {
  const auto found = std::ranges::find_if(batches, [offset](const SharedBytes& bytes) {
    const auto header = batch::read_header(bytes.span());
    return header && header->base_offset <= offset && offset < header->end_offset();
  });
  return found == batches.end() ? nullptr : &*found;
}

// Removes and returns the letters up to the next gap in their sequence, which is an empty batch.
std::vector<SharedBytes> take_consecutive_letters(std::vector<SharedBytes>& batches) {
  std::vector<SharedBytes> taken;
  for (SharedBytes& bytes : batches) {
    if (bytes.empty() && !taken.empty()) break;
    if (bytes.empty()) continue;
    taken.push_back(std::exchange(bytes, {}));
  }
  return taken;
}

}  // namespace

struct DeadLetters::Round {
  std::uint64_t sequence = 0;
  std::vector<SubscriptionCore::DeadLetter> letters;
  std::vector<SharedBytes> batches;    // as far as they are made
  std::vector<SharedBytes> last_read;  // of the partition; the next letter is often in it too
  std::weak_ptr<bool> alive;
  std::shared_ptr<PartitionLog> partition;
  std::optional<Error> failed;
  std::uint64_t expired = 0;  // letters that were deleted before they could be read
};

DeadLetters::DeadLetters(SubscribedLog& partition, const SubscriptionRecord& record,
                         SubscriptionCore& core, std::function<void()> progressed)
    : partition_(partition),
      id_(record.id),
      name_(record.name),
      core_(core),
      progressed_(std::move(progressed)) {}

void DeadLetters::work(std::weak_ptr<bool> alive) {
  if (busy_) return;
  if (!core_.dead_round() && !core_.begin_dead_round()) return watched_.end();
  busy_ = true;
  watched_.begin(partition_.loop(), {&problems::kDeadLettersStalled, "write the dead letters of",
                                     partition_.topic_id(), partition_.index(), name_});
  partition_.cursor_log().changed(
      id_, [this, alive, keep = partition_.shared_from_this()](Status durable) {
        if (alive.expired()) return;
        auto round = std::make_shared<Round>();
        round->alive = alive;
        round->partition = keep;
        if (!durable) {
          round->failed = durable.error();
          return finished(round);
        }
        const auto begun = core_.dead_round();
        assert(begun);
        round->sequence = begun->sequence;
        round->letters = begun->letters;
        read_next(round);
      });
}

// Reads the messages one after the other, then stores the letters.
void DeadLetters::read_next(const std::shared_ptr<Round>& round) {
  const std::size_t index = round->batches.size();
  if (round->failed || index == round->letters.size()) return send(round);
  const Offset offset = round->letters[index].offset;
  if (offset < partition_.core().start_offset()) {  // retention took it: nothing left to send
    ++round->expired;
    round->batches.emplace_back();
    return read_next(round);
  }
  // A share group can read uncommitted messages, which must not reach another topic.
  if (offset >= partition_.core().stable_offset()) {
    round->failed = Error{.code = ErrorCode::kTimedOut,
                          .message = "an open transaction precedes or contains the message",
                          .specific_remedy = "Wait until the transaction ends."};
    return send(round);
  }
  if (batch_with(round->last_read, offset) != nullptr) return message_read(round, round->last_read);
  if (SharedBytes cached = partition_.reader().cached_native(offset); !cached.empty())
    return message_read(round, std::vector{std::move(cached)});
  partition_.reader().fetch(offset, 1, [this, round](const Result<batch::Runs>& read) {
    if (round->alive.expired()) return;
    if (!read) return message_read(round, std::unexpected(read.error()));
    message_read(round, read->split());
  });
}

void DeadLetters::message_read(const std::shared_ptr<Round>& round,
                               Result<std::vector<SharedBytes>> read) {
  assert(round->batches.size() < round->letters.size());
  const std::size_t index = round->batches.size();
  round->last_read.clear();
  if (read) round->last_read = std::move(*read);
  const SharedBytes* const source = batch_with(round->last_read, round->letters[index].offset);
  if (!read) {
    round->failed = read.error();
  } else if (source == nullptr) {
    round->failed =
        Error{ErrorCode::kInternal, "cannot read the message for a dead letter from its partition"};
  } else if (batch::read_header(source->span())->records() == 0) {
    round->batches.emplace_back();  // lost or compacted: nothing left to send
  } else if (auto letter = make_letter(round->letters[index], round->sequence + index, *source)) {
    round->batches.push_back(std::move(*letter));
  } else {
    round->failed = letter.error();
  }
  read_next(round);
}

// The message as it was, with headers that say where it comes from.
Result<SharedBytes> DeadLetters::make_letter(const SubscriptionCore::DeadLetter& letter,
                                             std::uint64_t sequence,
                                             const SharedBytes& batch) const {
  auto reader = batch::BatchReader::open(batch.span());
  if (!reader) return std::unexpected(reader.error());
  batch::Record record;
  const auto index = static_cast<std::uint32_t>(letter.offset - reader->header().base_offset);
  if (auto read = reader->read(index, record); !read) return std::unexpected(read.error());
  const std::string offset = std::to_string(letter.offset);
  const std::string index_text = std::to_string(partition_.index());
  const std::string partitions = std::to_string(partition_.topic().partitions().size());
  const std::string deliveries = std::to_string(letter.deliveries);
  const std::string_view reason = letter.reason.empty() ? kDeliveryLimitReason : letter.reason;
  const std::array<batch::RecordHeader, 7> origin{{{"andyx-dead-topic", partition_.topic_name()},
                                                   {"andyx-dead-partition", index_text},
                                                   {"andyx-dead-offset", offset},
                                                   {"andyx-dead-subscription", name_},
                                                   {"andyx-dead-deliveries", deliveries},
                                                   {"andyx-dead-reason", reason},
                                                   {"andyx-dead-partition-count", partitions}}};
  std::vector<batch::RecordHeader> headers = record.headers;
  // The letter must not expire, and neither must the message after a redrive, which drops this.
  for (batch::RecordHeader& header : headers) {
    if (header.name == kExpiresHeader) header.name = "andyx-dead-expires";
  }
  headers.insert(headers.end(), origin.begin(), origin.end());
  batch::BatchBuilder builder;
  batch::RecordInput input{
      .key = record.key, .payload = record.payload, .headers = headers, .time_us = record.time_us};
  auto added = builder.add(input);
  if (!added) {  // at the limits of a message: without the origin
    std::erase_if(record.headers, [](const auto& each) { return each.name == kExpiresHeader; });
    input.headers = record.headers;
    report_letter_without_origin(partition_.loop().node(), partition_.topic_id(), name_,
                                 partition_.index(), letter.offset);
    added = builder.add(input);
  }
  if (!added) return std::unexpected(added.error());
  return builder.build(
      {.producer_id = internal_producer(id_, partition_.index()), .sequence = sequence});
}

void DeadLetters::send(const std::shared_ptr<Round>& round) {
  round->last_read.clear();
  if (round->failed) return finished(round);
  CoreLoop& home = partition_.loop();
  const auto topic = home.image().find_topic(partition_.topic_id());
  if (!topic) {
    round->failed = Error{ErrorCode::kUnknownTopic, "the topic was deleted"};
    return finished(round);
  }
  TopicName name = topic->name;
  name.topic = dead_letter_topic(name.topic);
  const auto partitions = static_cast<std::uint32_t>(topic->partitions().size());
  home.node().controller->ensure_topic(
      std::move(name), partitions, [this, round, &home](Result<std::shared_ptr<const Topic>> dead) {
        const bool there = dead.has_value();
        auto go_on = [this, round, dead = std::move(dead)] {
          if (round->alive.expired()) return;
          if (dead) return store(round, **dead);
          round->failed = dead.error();
          finished(round);
        };
        if (there)
          when_all_know(home, std::move(go_on));
        else
          home.net_loop().post(std::move(go_on));
      });
}

void DeadLetters::store(const std::shared_ptr<Round>& round, const Topic& dead) {
  assert(round->batches.size() == round->letters.size());
  const auto partition = static_cast<std::uint32_t>(partition_.index() % dead.partitions().size());
  write_consecutive_batches(partition_.loop(), dead, partition,
                            take_consecutive_letters(round->batches), [this, round](Status stored) {
                              if (round->alive.expired()) return;
                              if (!stored) round->failed = stored.error();
                              if (std::ranges::all_of(round->batches, &SharedBytes::empty))
                                return finished(round);
                              send(round);
                            });
}

void DeadLetters::finished(const std::shared_ptr<Round>& round) {
  assert(busy_);
  if (!round->failed) {
    watched_.end();
    busy_ = false;
    if (round->expired > 0) report_expired(round->expired);
    SubscriptionCounts& counts = partition_.loop().topic_counters().of(partition_.topic_id(), id_);
    counts.dead_lettered += round->letters.size() - round->expired;
    counts.expired += round->expired;
    core_.dead_round_done(round->sequence);
    return progressed_();
  }
  watched_.end(std::unexpected(*round->failed));
  CoreLoop& loop = partition_.loop();
  loop.deadlines().add(loop.net_loop().now_ms() + kRetryMs, round->alive,
                       [this, alive = round->alive] {
                         busy_ = false;
                         work(alive);
                       });
}

// The subscription does not count these as expired, because they were already part of a round.
void DeadLetters::report_expired(std::uint64_t messages) const {
  partition_.cursor_log().add_retention_loss(messages, name_);
  log::warn(
      "retention or a purge deleted messages that were waiting for the dead-letter topic",
      {{"partition", partition_.describe()}, {"subscription", name_}, {"messages", messages}});
}

}  // namespace andyx::server
