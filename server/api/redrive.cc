#include "server/api/redrive.h"

#include <algorithm>
#include <charconv>
#include <map>
#include <utility>

#include "protocol/base/expiry_header.h"
#include "protocol/batch/batch_builder.h"
#include "protocol/batch/partitioner.h"
#include "protocol/text/numbers.h"
#include "server/api/released_calls.h"
#include "server/broker/assembly/routing.h"
#include "server/broker/calls/ask.h"
#include "server/broker/calls/broker_calls.h"
#include "server/core/base/redrive_producer.h"

namespace andyx::server {
namespace {

using protocol::DeadLetterAction;

constexpr std::uint32_t kMaxLetters = 1'000;
constexpr std::size_t kReadBytes = 1 * limits::kMiB;
constexpr std::string_view kOriginPrefix = "andyx-dead-";
constexpr std::string_view kCountHeader = "andyx-redrive-count";
constexpr std::string_view kOnlyHeader = "andyx-redrive-subscription";

std::string_view last_header(const batch::Record& record, std::string_view name) {
  std::string_view value;
  for (const batch::RecordHeader& header : record.headers)
    if (header.name == name) value = header.value;
  return value;
}

// A producer may have used any partitioner, so the message returns to its original partition unless
// partitions were added since. A key index accepts a key only in the partition that the topic's
// partitioner gives.
std::uint32_t redrive_partition(const Topic& topic, const batch::Record& record,
                                std::uint32_t dead_partition) {
  const auto partitions = static_cast<std::uint32_t>(topic.partitions().size());
  if (!record.key) return dead_partition % partitions;
  const std::string_view text = last_header(record, "andyx-dead-partition");
  std::uint32_t original = partitions;
  std::from_chars(text.data(), text.data() + text.size(), original);
  if (original < partitions && !topic.effective.key_index &&
      last_header(record, "andyx-dead-partition-count") == std::to_string(partitions))
    return original;
  return batch::partition_of_key(*record.key, partitions,
                                 static_cast<batch::Partitioner>(topic.effective.partitioner));
}

// Returns the headers that the message had before it last failed, without earlier redrive marks.
// A letter from an older version can still have an expiry time, which would undo the redrive.
std::vector<batch::RecordHeader> original_headers(const batch::Record& record) {
  std::vector<batch::RecordHeader> headers;
  for (auto it = record.headers.begin(); it != record.headers.end(); ++it) {
    if (it->name == kCountHeader || it->name == kOnlyHeader || it->name == kExpiresHeader) continue;
    const auto same_name = [it](const batch::RecordHeader& later) {
      return later.name == it->name;
    };
    if (!it->name.starts_with(kOriginPrefix) ||
        std::any_of(it + 1, record.headers.end(), same_name))
      headers.push_back(*it);
  }
  return headers;
}

std::uint64_t earlier_redrives(const batch::Record& record) {
  return leading_number<std::uint32_t>(last_header(record, kCountHeader));
}

// Adds the message with its marks, or without them if they would make it too large.
Status add_redriven(batch::BatchBuilder& builder, const batch::Record& record,
                    std::string_view only) {
  const std::string count = std::to_string(earlier_redrives(record) + 1);
  std::vector<batch::RecordHeader> headers = original_headers(record);
  const std::size_t unmarked = headers.size();
  headers.push_back({kCountHeader, count});
  if (!only.empty()) headers.push_back({kOnlyHeader, only});
  batch::RecordInput input{
      .key = record.key, .payload = record.payload, .headers = headers, .time_us = record.time_us};
  Status added = builder.add(input);
  if (added || added.error().code == ErrorCode::kLimitReached) return added;
  input.headers = input.headers.first(unmarked);
  return builder.add(input);
}

std::vector<OffsetRange> ranges_of(const RangeMap<Nothing>& offsets) {
  std::vector<OffsetRange> ranges;
  offsets.for_each([&](const auto& range) { ranges.push_back({range.first, range.last}); });
  return ranges;
}

// One request. It lives until its last callback has run.
class Resolving : public std::enable_shared_from_this<Resolving> {
 public:
  Resolving(Partition& dead, std::shared_ptr<const Topic> source, DeadLetterRequest request,
            Done<DeadLettersResolved> done)
      : dead_(dead.self()),
        source_(std::move(source)),
        request_(std::move(request)),
        done_(std::move(done)) {
    if (request_.limit == 0 || request_.limit > kMaxLetters) request_.limit = kMaxLetters;
    if (const auto record = dead.topic().subscriptions.find(kRedriveSubscription))
      tracker_id_ = record->id;
  }

  void start();

 private:
  // Messages for one partition of the source and one subscription, or for all (0).
  using Target = std::pair<std::uint32_t, SubscriptionId>;
  struct Group {
    batch::BatchBuilder builder;
    std::vector<Offset> letters;
  };

  bool only_reads() const { return request_.action == DeadLetterAction::list; }
  Subscription* tracker() const { return dead_->subscriptions().find(tracker_id_); }
  Status check_serving() const;
  Offset next_unhandled(Offset from) const;
  Status select(const batch::Runs& batches);
  Result<bool> select(const batch::Record& record);
  void selected(Status status);
  void append_groups();
  void record_handled();
  void finish(const Status& status);

  std::shared_ptr<Partition> dead_;
  std::shared_ptr<const Topic> source_;
  DeadLetterRequest request_;
  Done<DeadLettersResolved> done_;
  SubscriptionId tracker_id_ = 0;  // of kRedriveSubscription; 0: it does not exist
  std::shared_ptr<void> lock_;
  Offset next_ = 0;  // kNoOffset: the range is finished
  RangeMap<Nothing> selected_;
  RangeMap<Nothing> passed_;  // lost, or redriven into this topic for another subscription
  std::map<Target, Group> groups_;
  std::size_t appending_ = 0;
  Status appended_;  // the first failure
};

Status Resolving::check_serving() const {
  if (!dead_->serving()) return std::unexpected(dead_->not_main());
  if (tracker() != nullptr ? tracker()->ready() : only_reads()) return {};
  return fail(ErrorCode::kOverloaded,
              dead_->describe() + ": the subscription andyx.redrive is not ready", "Try again.");
}

// Returns kNoOffset if the range has none from `from` on.
Offset Resolving::next_unhandled(Offset from) const {
  from = std::max(from, dead_->core().start_offset());
  if (Subscription* handled = tracker()) from = handled->core().next_unanswered(from);
  return from <= request_.offsets.last && from < dead_->core().stable_offset() ? from : kNoOffset;
}

void Resolving::start() {
  if (auto serving = check_serving(); !serving) return finish(serving);
  // Otherwise, letters would be redriven without a durable record of it.
  if (auto may = dead_->cursor_log().may_confirm(); !may && !only_reads()) return finish(may);
  if (!only_reads()) lock_ = tracker()->lock();
  if (!only_reads() && !lock_) {
    return finish(fail(ErrorCode::kSubscriptionBusy,
                       dead_->describe() + ": another redrive or discard is in progress",
                       "Try again when it has finished."));
  }
  next_ = next_unhandled(request_.offsets.first);
  // An earlier request may have handled them in memory, without making that durable.
  if (next_ == kNoOffset) return record_handled();
  dead_->reader().fetch(next_, kReadBytes, [self = shared_from_this()](Result<batch::Runs> read) {
    Status status = read ? self->check_serving() : std::unexpected(read.error());
    self->selected(status ? self->select(*read) : std::move(status));
  });
}

Status Resolving::select(const batch::Runs& batches) {
  next_ = next_unhandled(next_);
  batch::Record record;
  for (const SharedBytes& bytes : batches) {
    // A Kafka transaction may have written to the dead-letter topic.
    if (const batch::Header gap = *batch::read_header(bytes.span()); gap.is_gap()) {
      if (next_ < gap.base_offset || next_ >= gap.end_offset()) continue;
      passed_.insert(next_, gap.last_offset());
      next_ = next_unhandled(gap.end_offset());
      continue;
    }
    auto reader = batch::BatchReader::open(bytes.span());
    if (!reader) return std::unexpected(reader.error());
    const batch::Header& header = reader->header();
    const bool passes = header.lost() || is_for_other_subscription(header.producer_id, tracker_id_);
    for (; next_ >= header.base_offset && next_ < header.end_offset();
         next_ = next_unhandled(next_ + 1)) {
      if (selected_.offsets() == request_.limit) return {};
      if (passes) {
        passed_.insert(next_, next_);
        continue;
      }
      const auto index = static_cast<std::uint32_t>(next_ - header.base_offset);
      if (auto read = reader->read(index, record); !read) return read;
      const auto fits = select(record);
      if (!fits) return std::unexpected(fits.error());
      if (!*fits) return {};
    }
  }
  return {};
}

// Selects the dead letter if the request applies to it. Returns false if it has to wait for the
// next request, because its batch is full.
Result<bool> Resolving::select(const batch::Record& record) {
  const std::string_view failed_in = last_header(record, "andyx-dead-subscription");
  if (!request_.subscription.empty() && failed_in != request_.subscription) return true;
  if (request_.action == DeadLetterAction::redrive) {
    const auto only =
        request_.only_failed_subscription ? source_->subscriptions.find(failed_in) : nullptr;
    if (request_.only_failed_subscription && !only) {
      if (request_.offsets.first < request_.offsets.last) return true;
      return fail(ErrorCode::kUnknownSubscription,
                  "the subscription in which this dead letter failed does not exist",
                  "Redrive it to all subscriptions, or discard it.");
    }
    const std::uint32_t partition = redrive_partition(*source_, record, dead_->index());
    Group& group = groups_[{partition, only ? only->id : 0}];
    if (auto added = add_redriven(group.builder, record, only ? failed_in : ""); !added) {
      if (!group.letters.empty()) return false;
      return std::unexpected(added.error());
    }
    group.letters.push_back(next_);
  }
  selected_.insert(next_, next_);
  return true;
}

void Resolving::selected(Status status) {
  if (status && !only_reads()) status = tracker()->core().may_acknowledge(ranges_of(selected_));
  if (!status) return finish(status);
  if (groups_.empty()) return record_handled();
  append_groups();
}

void Resolving::append_groups() {
  appending_ = groups_.size();
  for (auto& [target, group] : groups_) {
    const PartitionRecord& record = source_->partitions()[target.first];
    ask_main(dead_->loop(), kAppendCall, source_->id, record.index,
             {source_->id, record.index, record.main_epoch,
              group.builder.build({.producer_id = redrive_producer(target.second)})},
             [self = shared_from_this(), letters = &group.letters](const Status& stored) {
               if (!stored) {
                 for (const Offset offset : *letters) self->selected_.cut(offset, offset);
                 if (self->appended_) self->appended_ = stored;
               }
               if (--self->appending_ == 0) self->record_handled();
             });
  }
}

// After a failed append, this still records the letters that other partitions have stored.
void Resolving::record_handled() {
  if (only_reads()) return finish({});
  if (auto serving = check_serving(); !serving) return finish(serving);
  std::vector<OffsetRange> handled = ranges_of(selected_);
  std::ranges::copy(ranges_of(passed_), std::back_inserter(handled));
  tracker()->acknowledge(handled, [self = shared_from_this()](const Status& durable) {
    self->finish(durable ? self->appended_ : durable);
  });
}

void Resolving::finish(const Status& status) {
  lock_.reset();
  if (!status) return done_(std::unexpected(status.error()));
  DeadLettersResolved resolved{.offsets = ranges_of(selected_)};
  if (next_ != kNoOffset) resolved.next = next_;
  done_(std::move(resolved));
}

}  // namespace

void resolve_on_main(Partition& dead, TopicId source, DeadLetterRequest request,
                     Done<DeadLettersResolved> done) {
  auto topic = dead.loop().image().find_topic(source);
  if (!topic) return done(fail(ErrorCode::kUnknownTopic, "the topic was deleted"));
  std::make_shared<Resolving>(dead, std::move(topic), std::move(request), std::move(done))->start();
}

}  // namespace andyx::server
