// mirror append-late. The note has the source's offset up to which the records are appended. Those
// beyond it that an interrupted command has stored are recognized by a header.
#include <fmt/core.h>

#include "protocol/base/expiry_header.h"
#include "protocol/base/try.h"
#include "protocol/text/numbers.h"
#include "tools/mirror/core/record_comparison.h"
#include "tools/mirror/move.h"
#include "tools/mirror/survey.h"

namespace andyx::mirror {
namespace {

constexpr std::string_view kSourceOffsetHeader = "mirror-source-offset";

struct LateAppender {
  Status append() {
    if (note.late_scan) ANDYX_TRY(find_stored());
    note.late_scan = note.late_scan.value_or(partition.copy.end);
    note.gaps.uncopied.add(std::max(*note.promoted_end, note.late_end), range.first);
    // The first note also proves that no other command has appended since the survey.
    for (note.late_end = range.first; note.late_end < range.end;) {
      ANDYX_TRY(store_note());
      ANDYX_TRY(append_response());
    }
    note.late_scan.reset();
    return store_note();
  }

  Status store_note() {
    return call_one(*clusters.target, note_call(topic.id, range.partition, partition.main,
                                                {.note_version = version++}, note, true));
  }

  Status find_stored() {
    for (Offset next = std::max(*note.late_scan, partition.copy.start);
         next < partition.copy.end;) {
      auto read = reader.read(topic.path, range.partition, next);
      ANDYX_TRY(read);
      for (client::Message message; read->messages.next(message);) {
        if (message.headers.empty() || message.headers.back().name != kSourceOffsetHeader) continue;
        const auto offset = leading_number<Offset>(message.headers.back().value);
        if (offset >= range.first) stored.insert(offset);
      }
      ANDYX_TRY(read->messages.status());
      if (read->next_offset <= next)
        return fail(ErrorCode::kTimedOut, "an open transaction hides the last records here",
                    "Run the command again.");
      next = read->next_offset;
    }
    return {};
  }

  Status append_response() {
    Plan plan;
    std::vector<Offset> skipped;
    for (const SkippedBatch& each : clusters.options.skipped)
      if (each.topic == topic.name && each.partition == range.partition)
        skipped.push_back(each.offset);
    ANDYX_TRY(clusters.retry([&]() -> Status {
      FetchQuery query{topic.name, range.partition, note.late_end};
      clusters.source.fetch({&query, 1});
      if (!query.result) ANDYX_TRY(clusters.source.refresh());
      ANDYX_TRY(query.result);
      query.result->skipped = skipped;
      plan = plan_batches(std::move(*query.result));
      if (!plan.runs.empty() && plan.runs.back().end > note.late_end) return {};
      if (plan.problem != Problem::kNone) return unsupported(plan.problem_offset, plan.detail);
      return fail(ErrorCode::kConnectionLost, "the source returns no records",
                  "Check the source's brokers.");
    }));
    Status sent;
    for (const Run& run : plan.runs)
      if (sent)
        sent = for_each_record(run.bytes.span(),
                               [this](const SourceRecord& record) { return send(record); });
    ANDYX_TRY(producer.flush());
    for (std::size_t i = 0; i < plan.skipped.size(); ++i)
      note.gaps.skipped.add(plan.skipped[i], plan.skipped_ends[i]);
    note.late_end = std::min(plan.runs.back().end, range.end);
    return sent;
  }

  Status send(const SourceRecord& record) {
    if (record.offset < note.late_end || record.offset >= range.end ||
        stored.contains(record.offset))
      return {};
    const std::string offset = std::to_string(record.offset);
    std::vector<client::Header> headers(record.headers.begin(), record.headers.end());
    // A native producer cannot send these.
    std::erase_if(headers, [](const client::Header& each) { return each.name.empty(); });
    headers.push_back({kSourceOffsetHeader, offset});
    ++range.appended;
    Status sent = producer.send({.key = record.key,
                                 .payload = record.value,
                                 .headers = headers,
                                 .time_us = std::max<TimeUs>(record.time_us, 0),
                                 .deliver_at_us = due_time_of(record),
                                 .partition = range.partition});
    if (!sent && (sent.error().code == ErrorCode::kBadArgument ||
                  sent.error().code == ErrorCode::kMessageTooLarge))
      return unsupported(record.offset, sent.error().message);
    return sent;
  }

  // The header has no effect on a native message.
  TimeUs due_time_of(const SourceRecord& record) {
    std::int64_t due_ms = 0;
    for (const client::Header& each : record.headers)
      if (each.name == kDeliverAtHeader)
        due_ms = parse_number<std::int64_t>(each.value).value_or(0);
    const std::int64_t now_ms = net::wall_time_us() / 1'000;
    if (due_ms <= now_ms) return 0;
    if (due_ms - now_ms <= max_delay_ms) return due_ms * 1'000;
    ++note.undelayed_records;
    return 0;
  }

  Status unsupported(Offset offset, const std::string& why) const {
    return fail(
        ErrorCode::kBadArgument, why,
        fmt::format(
            "Raise the limit if it is a setting. To lose that batch instead, add --skip {}:{}:{}.",
            topic.name, range.partition, offset));
  }

  Clusters& clusters;
  client::Admin reader;
  client::Producer& producer;
  const TopicSurvey& topic;
  const PartitionSurvey& partition;
  LateRange& range;
  std::int64_t max_delay_ms = 0;
  Note note = *partition.copy.note;
  std::uint64_t version = partition.copy.note_version;
  std::set<Offset> stored{};  // of at most one response
};

Status plan_late_records(client::Client& client, const TopicSurvey& topic, LateRecords& late) {
  for (const PartitionSurvey& each : topic.partitions) {
    if (each.verdict.state != State::kPromoted || topic.facts.read_only)
      return fail(ErrorCode::kBadArgument, topic.name + " is not promoted",
                  "Run mirror promote first, or leave the topic out.");
    if (each.verdict.problem == Problem::kNone || !each.source) continue;
    const auto add = [&](const Reason& reason, std::string detail) {
      late.obstacles.push_back({reason, topic.name, std::move(detail), each.partition});
    };
    if (each.verdict.problem != Problem::kSourceStillWritten) {
      add(reason_of(each.verdict.problem), each.verdict.detail);
    } else if (!each.copy.note || !each.copy.note->promoted_end) {
      add(reasons::kUnknownEnd, "it was promoted by hand, or added after the promotion");
    } else {
      const Offset promoted_end = *each.copy.note->promoted_end;
      const Offset first = std::max(promoted_end, each.copy.note->late_end);
      if (each.source->start > first)
        add(reasons::kLateRecordsDeleted, fmt::format("the source has deleted the offsets {} to {}",
                                                      first, each.source->start - 1));
      if (each.source->stable < each.source->end)
        add({code_of(Problem::kOpenTransaction), "Repeat the command when it has ended."},
            "a transaction is open at the source");
      late.ranges.push_back(
          {topic.path, each.partition, std::max(first, each.source->start), each.source->stable});
      if (each.copy.end == promoted_end) continue;
      const auto described = client.admin().describe_topic(topic.path);
      ANDYX_TRY(described);
      if (described->compacted || topic.facts.key_index)
        add(reasons::kKeyOrder,
            "a late record can replace a newer value that its key has received here");
    }
  }
  return {};
}

}  // namespace

Result<LateRecords> append_late_records(Clusters& clusters, client::Client& client,
                                        const MoveOptions& options) {
  Result<std::vector<TopicSurvey>> topics;
  ANDYX_TRY(clusters.retry([&]() -> Status {
    ANDYX_TRY(topics = survey_all(clusters));
    return check_selection(clusters, *topics);
  }));
  LateRecords late;
  for (const TopicSurvey& topic : *topics) ANDYX_TRY(plan_late_records(client, topic, late));
  weigh(late.obstacles, options.accepted, options.dry_run);
  if (options.dry_run || refuses(late.obstacles)) return late;
  auto range = late.ranges.begin();
  for (const TopicSurvey& topic : *topics) {
    if (range == late.ranges.end() || range->path != topic.path) continue;
    // A single producer excludes a second command, so the ends that are read after it are final.
    auto producer = client.producer({.topic = topic.path,
                                     .name = "andyx-mirror",
                                     .instance = client::ProducerInstance::kSingle});
    ANDYX_TRY(producer);
    const auto described = client.admin().describe_topic(topic.path);
    const auto scope = client.admin().scopes().retention(topic.path);
    ANDYX_TRY(described);
    ANDYX_TRY(scope);
    auto max_delay_ms =
        static_cast<std::int64_t>(described->compacted ? 0 : limits::kMaxDeliverAheadMs);
    if (scope->retention && scope->retention->hard_ms >= 0)
      max_delay_ms = std::min(max_delay_ms, scope->retention->hard_ms);
    for (; range != late.ranges.end() && range->path == topic.path; ++range) {
      PartitionSurvey each =
          *std::ranges::find(topic.partitions, range->partition, &PartitionSurvey::partition);
      const auto inspect = [&](flatbuffers::FlatBufferBuilder& builder) {
        return write_append(builder,
                            {.topic_id = topic.id, .partition = each.partition, .inspect = true});
      };
      const auto take = [&each](const client::ReplyFrame& reply) -> Status {
        const auto state = copy_state_of(reply);
        ANDYX_TRY(state);
        each.copy.end = state->end;
        return {};
      };
      ANDYX_TRY(call_one(*clusters.target, {inspect, each.main, take}));
      Status done =
          LateAppender{clusters,    client.admin().browsing(), *producer, topic, each, *range,
                       max_delay_ms}
              .append();
      if (!done)
        done.error().message.insert(
            0, fmt::format("partition {} of {}: ", each.partition, topic.name));
      ANDYX_TRY(done);
    }
    ANDYX_TRY(producer->close());
  }
  return late;
}

}  // namespace andyx::mirror
