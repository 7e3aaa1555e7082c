// Compares the last record of each copy with the source's record at that offset. Ids and epochs do
// not show every way in which either log can have been replaced.
#include <fmt/core.h>

#include <algorithm>

#include "clients/cpp/src/request.h"
#include "protocol/base/try.h"
#include "server/core/batch/kafka_records.h"
#include "tools/mirror/core/record_comparison.h"
#include "tools/mirror/survey.h"

namespace andyx::mirror {
namespace {

constexpr MainEpoch kAnyMainEpoch = 0;
constexpr std::uint32_t kLastReadBytes = 16 * limits::kKiB;
constexpr std::size_t kPartitionsPerFetch = 500;

struct LastRecord {
  // Records below this offset are deleted on one side.
  Offset floor() const { return std::max(each->copy.start, each->source->start); }

  const TopicSurvey* topic;
  PartitionSurvey* each;
  std::optional<RecordDigest> digest{};
  std::size_t batch_bytes = 0;
};

Status take_last_record(LastRecord& last, const client::ReplyFrame& reply) {
  const auto* const body = reply.frame->body_as_ReadReply();
  if (body == nullptr) return client::unexpected_response("a read request");
  if (body->batches() == nullptr || body->batches()->size() == 0) return {};
  const auto batches = batch::split_batches({body->batches()->data(), body->batches()->size()});
  ANDYX_TRY(batches);
  for (const ByteSpan one : *batches) {
    const batch::Header header = *batch::read_header(one);
    auto messages = client::MessageBatch::open(
        0, reply.bytes.slice(static_cast<std::size_t>(one.data() - reply.bytes.data()), one.size()),
        {{header.base_offset, header.last_offset()}});
    ANDYX_TRY(messages);
    for (client::Message message; messages->next(message);) {
      if (message.offset < last.floor() || message.offset >= last.each->copy.end) continue;
      last.digest =
          digest_of(message.offset, message.time_us, message.key, message.payload, message.headers);
      last.batch_bytes = one.size();
    }
    ANDYX_TRY(messages->status());
  }
  return {};
}

// A copy can end with gaps, so this reads from ever earlier offsets until it finds a record.
void read_last_records(Clusters& clusters, std::vector<LastRecord>& all) {
  for (Offset back = 1;; back *= 4) {
    std::vector<TargetCall> calls;
    std::vector<PartitionSurvey*> asked;
    for (LastRecord& last : all) {
      PartitionSurvey& each = *last.each;
      const Offset length = each.copy.end - last.floor();
      if (last.digest || !each.status || back / 4 >= length) continue;
      calls.push_back(
          {client::request(protocol::CreateRead, last.topic->id, each.partition, kAnyMainEpoch,
                           each.copy.end - std::min(back, length), kLastReadBytes, 0U, true),
           each.main,
           [&last](const client::ReplyFrame& reply) { return take_last_record(last, reply); }});
      asked.push_back(&each);
    }
    if (calls.empty()) return;
    call_all(*clusters.target, calls);
    for (std::size_t i = 0; i < calls.size(); ++i) asked[i]->status = calls[i].status;
  }
}

// Returns false if the response has no whole batch.
bool compare_record(const LastRecord& last, PlanInput input) {
  const BatchHead head = read_batch_head(input.records.span()).value_or(BatchHead{});
  const Plan plan = plan_batches(std::move(input));
  if (plan.runs.empty()) return plan.problem != Problem::kNone;
  const ByteSpan bytes = plan.runs.front().bytes.span();
  std::deque<RecordDigest> digests;
  if (!digest_batches(bytes.first(read_batch_head(bytes)->size_bytes), digests)) return true;
  const Offset offset = last.digest->offset;
  const auto found = std::ranges::find(digests, offset, &RecordDigest::offset);
  // Compaction removes records, but never turns one into a marker or an aborted record.
  const bool is_hidden = bytes.empty() && head.base <= offset && offset < head.end &&
                         (head.count > 0 || (head.attributes & batch::KafkaFields::kControl) != 0);
  CopyState& copy = last.each->copy;
  if (is_hidden || (found != digests.end() && found->content != last.digest->content)) {
    last.each->verdict = {State::kStopped, Problem::kSourceDiverged,
                          fmt::format("the source has another record at offset {}", offset)};
  } else if (found == digests.end() && copy.note) {
    // Only the other records can show whether compaction has removed it. The source could also be
    // another topic, or a restored one that has skipped the offsets of its lost records.
    copy.note->doubt_end = std::max(copy.note->doubt_end, copy.end);
    copy.is_note_amended = true;
  }
  return true;
}

// Only the first partition of a fetch is sure to get a batch, so the others may be asked again.
void compare_at_leader(Clusters& clusters, std::deque<const LastRecord*>& left) {
  while (!left.empty()) {
    std::vector<FetchQuery> queries;
    std::vector<const LastRecord*> asked;
    for (; !left.empty() && asked.size() < kPartitionsPerFetch; left.pop_front()) {
      const LastRecord& last = *asked.emplace_back(left.front());
      queries.push_back({last.topic->name, last.each->partition, last.digest->offset,
                         static_cast<std::int32_t>(last.batch_bytes + kBatchHeadBytes)});
    }
    clusters.source.fetch(queries);
    for (std::size_t i = queries.size(); i-- > 0;) {
      FetchQuery& query = queries[i];
      if (query.result && compare_record(*asked[i], std::move(*query.result))) continue;
      if (query.result && i > 0) {
        left.push_front(asked[i]);
        continue;
      }
      asked[i]->each->status =
          std::unexpected(query.result ? source_error(KafkaError::kOffsetNotAvailable, query.topic)
                                       : query.result.error());
    }
  }
}

void settle_doubt(Clusters& clusters, const TopicSurvey& topic, PartitionSurvey& each) {
  if (!each.may_continue() || !each.copy.note || each.copy.note->doubt_end == 0) return;
  const auto verdict = compare_keys(clusters, topic.name, each.partition);
  if (!verdict)
    each.status = std::unexpected(verdict.error());
  else if (verdict->problem != Problem::kNone)
    each.verdict = *verdict;
}

// Two logs that have the same epoch at an offset agree up to there, whatever a broker has said.
void confirm_truncation(Clusters& clusters, const TopicSurvey& topic, PartitionSurvey& each) {
  FetchQuery query{topic.name, each.partition, each.copy.end - 1, 1};
  clusters.source.fetch({&query, 1});
  const auto head = query.result ? read_batch_head(query.result->records.span()) : std::nullopt;
  const bool has_batch = head && head->end >= each.copy.end;
  if (has_batch && each.copy.note && head->epoch == each.copy.note->last_epoch(each.copy.end)) {
    each.source->epoch = head->epoch;
    each.source->epoch_end = static_cast<std::int64_t>(head->end);
    each.verdict = assess(topic.facts, each.copy, each.source);
  } else {
    each.verdict.may_pass = !has_batch || head->base >= each.copy.end;
  }
}

}  // namespace

void confirm_truncations(Clusters& clusters, std::vector<TopicSurvey>& topics) {
  for (TopicSurvey& topic : topics) {
    for (PartitionSurvey& each : topic.partitions) {
      if (each.verdict.problem == Problem::kSourceDiverged && !each.verdict.may_pass &&
          each.copy.note && each.copy.note->problem != Problem::kSourceDiverged && each.source &&
          each.source->end >= each.copy.end)
        confirm_truncation(clusters, topic, each);
    }
  }
}

void compare_last_records(Clusters& clusters, std::vector<TopicSurvey>& topics,
                          const IsCopying& is_known) {
  std::vector<LastRecord> all;
  for (TopicSurvey& topic : topics) {
    for (PartitionSurvey& each : topic.partitions) {
      const LastRecord last{&topic, &each};
      if (each.may_continue() && each.copy.end > last.floor() &&
          !(is_known && is_known(topic.name, each.partition)))
        all.push_back(last);
    }
  }
  read_last_records(clusters, all);
  std::map<std::int32_t, std::deque<const LastRecord*>> by_leader;
  for (const LastRecord& last : all)
    if (last.digest && last.each->status)
      by_leader[last.topic->source->partitions[last.each->partition].broker].push_back(&last);
  for (auto& [leader, left] : by_leader) compare_at_leader(clusters, left);
  if (is_known) return;
  for (TopicSurvey& topic : topics) {
    for (PartitionSurvey& each : topic.partitions) settle_doubt(clusters, topic, each);
  }
}

}  // namespace andyx::mirror
