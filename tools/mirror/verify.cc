// mirror verify. It reads the copy through the native protocol, as a consumer would.
#include <fmt/core.h>

#include <algorithm>

#include "protocol/base/try.h"
#include "tools/mirror/core/record_comparison.h"
#include "tools/mirror/survey.h"

namespace andyx::mirror {
namespace {

constexpr std::size_t kMaxListedDifferences = 10'000;
constexpr std::size_t kMaxHeldDigests = 500'000;
constexpr std::uint64_t kMaxKeyShares = 1'024;

// The records of one side from `position` to `end`, of which it holds one response at a time.
struct DigestStream {
  // Returns null at the end.
  Result<const RecordDigest*> peek() {
    while (digests.empty() && position < end) {
      const Offset from = position;
      ANDYX_TRY(read_more(*this));
      std::erase_if(digests, [&](const RecordDigest& each) {
        return each.offset < from || each.offset >= end;
      });
    }
    return digests.empty() ? nullptr : &digests.front();
  }

  Offset position = 0, end = 0;
  std::function<Status(DigestStream&)> read_more;  // advances the position
  std::deque<RecordDigest> digests{};
};

class PartitionVerifier {
 public:
  PartitionVerifier(Clusters& clusters, client::Admin& reader, const TopicSurvey& topic,
                    const PartitionSurvey& partition)
      : clusters_(clusters), reader_(reader), topic_(topic), partition_(partition) {}

  Result<std::vector<Difference>> compare(bool compacted, std::uint64_t& records,
                                          bool with_missing = true) {
    for (std::uint64_t shares = 1; shares <= kMaxKeyShares; shares *= 4) {
      std::vector<Difference> all;
      bool is_full = false;
      for (std::uint64_t share = 0; share < shares && !is_full; ++share) {
        RecordComparison comparison(compacted, share, shares);
        ANDYX_TRY(compare_share(comparison, compacted));
        is_full = comparison.is_full();
        for (const Difference& each : comparison.differences(with_missing))
          if (all.size() < RecordComparison::kMaxDifferences) all.push_back(each);
      }
      if (is_full) continue;
      records += compared_;
      // Retention may have removed records on either side meanwhile.
      std::erase_if(all, [this](const Difference& each) { return each.offset < deleted_end_; });
      return all;
    }
    return fail(ErrorCode::kLimitReached, topic_.name + " has too many keys to compare");
  }

 private:
  Status compare_share(RecordComparison& comparison, bool compacted) {
    const CopyState& copy = partition_.copy;
    const bool is_promoted = partition_.verdict.state == State::kPromoted;
    // After a promotion, this cluster has its own retention, and its own records.
    const Offset start = std::max(partition_.source->start, is_promoted ? copy.start : 0);
    Offset end = is_promoted || !copy.note ? copy.copied_end() : copy.end;
    if (is_promoted) end = std::min(end, partition_.source->stable);
    DigestStream original{start, std::min(end, partition_.source->stable),
                          [this](DigestStream& stream) { return read_source(stream); }};
    DigestStream copied{std::max(start, copy.start), end,
                        [this](DigestStream& stream) { return read_copy(stream); }};
    for (compared_ = 0; !comparison.is_full(); ++compared_) {
      const auto left = original.peek(), right = copied.peek();
      ANDYX_TRY(left);
      ANDYX_TRY(right);
      if (*left == nullptr && *right == nullptr) break;
      const Offset offset = std::min(*left != nullptr ? (*left)->offset : kNoOffset,
                                     *right != nullptr ? (*right)->offset : kNoOffset);
      const bool has_left = *left != nullptr && (*left)->offset == offset;
      const bool has_right = *right != nullptr && (*right)->offset == offset;
      comparison.add(has_left ? *left : nullptr, has_right ? *right : nullptr);
      if (has_left) original.digests.pop_front();
      if (has_right) copied.digests.pop_front();
    }
    if (!compacted || comparison.is_full() || comparison.differences().empty()) return {};
    // A later record on either side explains why that side has removed an earlier one.
    const auto now = survey(
        clusters_, {topic_.name},
        [this](const std::string&, std::uint32_t index) { return index != partition_.partition; });
    ANDYX_TRY(now.front().status);
    for (const PartitionSurvey& each : now.front().partitions) {
      ANDYX_TRY(each.status);
      original.end = each.source ? each.source->stable : 0;
      copied.end = each.copy.end;
    }
    for (DigestStream* later : {&original, &copied}) {
      later->position = end;
      for (auto next = later->peek(); !next || *next != nullptr; next = later->peek()) {
        ANDYX_TRY(next);
        comparison.add_later(**next);
        later->digests.pop_front();
      }
    }
    return {};
  }

  Status read_source(DigestStream& stream) {
    return clusters_.retry([&]() -> Status {
      FetchQuery query{topic_.name, partition_.partition, stream.position};
      clusters_.source.fetch({&query, 1});
      if (!query.result) return skip_deleted(stream, query.result.error());
      const Plan plan = plan_batches(std::move(*query.result));
      const Offset from = stream.position;
      for (const Run& run : plan.runs)
        if (!digest_run(run, stream)) break;
      if (stream.position > from) return {};
      if (plan.problem == Problem::kNone)
        return fail(
            ErrorCode::kConnectionLost,
            fmt::format("the source returns no records of {} at offset {}", topic_.name, from),
            "Check the source's brokers.");
      // Only --skip gets the copy past such a batch.
      if (plan.problem_offset >= from)
        stream.digests.push_back({.offset = plan.problem_offset, .key = 1});
      stream.position = std::max(from, plan.problem_offset) + 1;
      return {};
    });
  }

  // A batch that cannot be read counts as one record, which the copy lacks. Returns false if it
  // stops early, because the batches are compressed and hold too many records.
  static bool digest_run(const Run& run, DigestStream& stream) {
    for (ByteSpan rest = run.bytes.span(); !rest.empty();) {
      const BatchHead head = *read_batch_head(rest);
      const std::size_t before = stream.digests.size();
      if (!digest_batches(rest.first(head.size_bytes), stream.digests)) {
        stream.digests.resize(before);
        stream.digests.push_back({.offset = head.base, .key = 1});
      }
      rest = rest.subspan(head.size_bytes);
      stream.position = std::max(stream.position, head.end);
      if (stream.digests.size() > kMaxHeldDigests) return false;
    }
    stream.position = std::max(stream.position, run.end);
    return true;
  }

  // Continues at the source's start if that has passed the position, and otherwise returns `error`.
  Status skip_deleted(DigestStream& stream, const Error& error) {
    ANDYX_TRY(clusters_.source.refresh());
    const auto& topics = clusters_.source.cluster().topics;
    const auto found = topics.find(topic_.name);
    if (found == topics.end() || partition_.partition >= found->second.partitions.size())
      return std::unexpected(error);
    std::vector<OffsetQuery> query{
        {topic_.name, partition_.partition, found->second.partitions[partition_.partition]}};
    clusters_.source.read_offsets(query);
    if (!query[0].result || query[0].result->start <= stream.position)
      return std::unexpected(error);
    stream.position = query[0].result->start;
    deleted_end_ = std::max(deleted_end_, stream.position);
    return {};
  }

  Status read_copy(DigestStream& stream) {
    auto read = reader_.read(topic_.path, partition_.partition, stream.position);
    if (!read && read.error().code == ErrorCode::kOffsetOutOfRange) {
      const auto start =
          reader_.lookup_offset(topic_.path, partition_.partition, client::Start::earliest());
      if (start && start->offset > stream.position) {
        stream.position = start->offset;
        deleted_end_ = std::max(deleted_end_, stream.position);
        return {};
      }
    }
    if (!read) return std::unexpected(read.error());
    for (client::Message message; read->messages.next(message);)
      stream.digests.push_back(digest_of(message.offset, message.time_us, message.key,
                                         message.payload, message.headers));
    // An open transaction can hide the end of a promoted topic.
    stream.position = read->next_offset > stream.position ? read->next_offset : stream.end;
    return read->messages.status();
  }

  Clusters& clusters_;
  client::Admin& reader_;
  const TopicSurvey& topic_;
  const PartitionSurvey& partition_;
  Offset deleted_end_ = 0;
  std::uint64_t compared_ = 0;
};

// Returns why a partition fails although its records do not differ, or an empty string.
std::string_view objection_to(const PartitionSurvey& each, std::uint64_t compared) {
  if (each.verdict.state == State::kStopped) return code_of(each.verdict.problem);
  if (!each.copy.open_gaps().empty()) return code_of(Problem::kGap);
  if (each.verdict.state == State::kPromoted || !each.source ||
      std::max(each.copy.end, each.source->start) >= each.source->stable)
    return {};
  if (compared == 0) return "nothing_compared";
  return each.copy.stall.empty() ? "" : "stalled";
}

}  // namespace

Result<Verdict> compare_keys(Clusters& clusters, const std::string& name, std::uint32_t partition) {
  auto connected = client::Client::connect(clusters.options.target);
  ANDYX_TRY(connected);
  client::Admin reader = connected->admin().browsing();
  // Both sides can remove a key and its tombstone during a pass, so two passes must agree.
  std::vector<Difference> earlier;
  for (int pass = 0; pass < 3; ++pass) {
    auto now = survey(clusters, {name}, [partition](const std::string&, std::uint32_t index) {
      return index != partition;
    });
    ANDYX_TRY(check_surveys(now, false));
    if (now.empty() || !now.front().partitions.front().may_continue()) break;
    std::uint64_t records = 0;
    auto found = PartitionVerifier(clusters, reader, now.front(), now.front().partitions.front())
                     .compare(true, records, false);
    ANDYX_TRY(found);
    if (found->empty()) return Verdict{};
    if (const auto same = std::ranges::find_first_of(*found, earlier); same != found->end()) {
      return Verdict{
          State::kStopped, Problem::kSourceDiverged,
          fmt::format(
              "the source has lost the record at offset {}, or has deleted its key and the copy lacks its tombstone; in that case, raise delete.retention.ms at the source",
              same->offset)};
    }
    earlier = std::move(*found);
  }
  return fail(
      ErrorCode::kTimedOut,
      fmt::format("partition {} of {} changed while its keys were compared", partition, name),
      "Check the partition with mirror status.");
}

Result<Verification> verify(Clusters& clusters, client::Admin reader) {
  std::vector<TopicSurvey> topics;
  std::map<std::string, Result<TopicSettings>> settings;
  ANDYX_TRY(clusters.retry([&]() -> Status {
    auto surveyed = survey_all(clusters);
    if (!surveyed) return std::unexpected(surveyed.error());
    topics = std::move(*surveyed);
    std::vector<std::string> names;
    for (const TopicSurvey& topic : topics)
      if (topic.source) names.push_back(topic.name);
    settings = clusters.source.read_settings(names);
    for (const auto& [name, each] : settings) ANDYX_TRY(each);
    return check_selection(clusters, topics);
  }));
  Verification result;
  bool is_all_copied = true;
  for (const TopicSurvey& topic : topics) {
    for (const PartitionSurvey& each : topic.partitions) {
      const Problem problem = each.source ? each.verdict.problem : Problem::kSourceTopicChanged;
      std::vector<Difference> found{{0, code_of(problem)}};
      is_all_copied = is_all_copied && each.copy.note;
      if (problem != Problem::kNameConflict && problem != Problem::kSourceTopicChanged) {
        const bool compacted = settings.at(topic.name)->tombstone_retention_ms >= 0;
        const std::uint64_t before = result.records;
        auto compared =
            PartitionVerifier(clusters, reader, topic, each).compare(compacted, result.records);
        if (!compared) return std::unexpected(compared.error());
        found = std::move(*compared);
        const std::string_view objection = objection_to(each, result.records - before);
        if (found.empty() && !objection.empty()) found.push_back({each.copy.end, objection});
        const Offset from = std::max(each.copy.end, each.source->start);
        if (each.verdict.state != State::kPromoted && each.source->end > from)
          result.uncopied_offsets += each.source->end - from;
      }
      for (const Difference& difference : found) {
        if (result.differences.size() == kMaxListedDifferences) return result;
        result.differences.push_back(
            {topic.path, each.partition, difference.offset, std::string(difference.reason)});
      }
    }
  }
  if (result.records == 0 && result.differences.empty() &&
      (!is_all_copied || result.uncopied_offsets > 0))
    result.differences.push_back({topics.front().path, 0, 0, "nothing_compared"});
  return result;
}

}  // namespace andyx::mirror
