#include "server/broker/replica/lost_return.h"

#include <algorithm>
#include <cassert>
#include <chrono>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "protocol/base/count_text.h"
#include "protocol/base/try.h"
#include "protocol/batch/lost_batch.h"
#include "protocol/net/environment.h"
#include "protocol/text/numbers.h"
#include "server/broker/log/partition_rows.h"
#include "server/broker/log/snapshot_keys.h"
#include "server/broker/loop/log_ids.h"
#include "server/broker/replica/abort_repair.h"
#include "server/broker/replication/replicated_log.h"
#include "server/broker/replication/sole_copy.h"
#include "server/broker/source/log_source.h"
#include "server/core/batch/batch_editor.h"
#include "server/core/cluster/problem_kinds.h"
#include "server/core/metadata/command.h"
#include "server/core/metadata/image.h"
#include "server/core/partition/state_keys.h"
#include "server/runtime/durable_rows.h"

namespace andyx::server {
namespace {

// Bad sectors are slow to read, and must not delay every start for long.
constexpr std::chrono::seconds kMaxTimeWithoutReturn(2);
// A read that hangs fences the shard, so the starts that follow must not repeat it.
constexpr TimeUs kUnfinishedReturnPauseUs = 86'400'000'000;

// By producer and transaction number. Each entry has taken a search, so the time limit bounds them.
using UndecidedTransactions = std::set<std::pair<ProducerId, std::uint32_t>>;

std::unexpected<Error> return_timed_out() {
  return fail(ErrorCode::kTimedOut, "reading the corrupt batches takes too long");
}

// Adds batches to the ranges that ProducerSnapshot::recover() reads although a snapshot covers
// them. A transactional batch is left out, because it would reopen the transaction of an expired
// producer.
Result<storage::StatePut> with_skipped_ranges(const storage::StorageShard& shard, PartitionId id,
                                              const std::vector<SharedBytes>& batches) {
  const std::string key = snapshot_row_key(id, SnapshotRow::kSkipped);
  const auto row = shard.get(storage::Table::kCursor, key);
  ANDYX_TRY(row);
  const auto is_transactional = [](const SharedBytes& bytes) {
    return batch::read_header(bytes.span())->is_transactional();
  };
  std::vector<std::uint8_t> ranges;
  auto at = std::ranges::find_if_not(batches, is_transactional);
  while (at != batches.end()) {
    put_number(ranges, batch::read_header(at->span())->base_offset);
    at = std::find_if(at, batches.end(), is_transactional);
    put_number(ranges, batch::read_header((at - 1)->span())->end_offset());
    at = std::find_if_not(at, batches.end(), is_transactional);
  }
  return storage::StatePut{storage::Table::kCursor, key,
                           row->value_or("") + std::string(ranges.begin(), ranges.end())};
}

Offset end_of_batch(const SharedBytes& bytes) {
  return batch::read_header(bytes.span())->end_offset();
}

// Returns the header of the lost batch that has `offset`, or nothing if another batch has it.
Result<std::optional<batch::Header>> lost_batch_at(storage::StorageShard& shard, storage::LogId log,
                                                   Offset offset) {
  const auto read = LogSource(shard, log).read(offset, 1);
  if (!read && read.error().code != ErrorCode::kCorrupt) ANDYX_TRY(read);
  if (!read || read->empty()) return std::nullopt;
  const batch::Header header = *batch::read_header(read->front().span());
  return header.lost() ? std::optional(header) : std::nullopt;
}

// Replaces the lost batches from `first` to `last`. What `originals` do not cover stays lost.
Status replace_lost_batches(storage::StorageShard& shard, PartitionId id,
                            const batch::Header& first, const batch::Header& last,
                            const std::vector<SharedBytes>& originals, LostMessages& lost) {
  const Offset from = batch::read_header(originals.front().span())->base_offset;
  const batch::Header newest = *batch::read_header(originals.back().span());
  assert(first.base_offset <= from && newest.end_offset() <= last.end_offset());
  storage::Replacement replacement{.log = data_log(id)};
  std::vector<SharedBytes>& batches = replacement.batches;
  if (first.base_offset < from)
    batches =
        batch::make_lost_batches(first.base_offset, from, first.main_epoch, first.append_time_us);
  batches.insert(batches.end(), originals.begin(), originals.end());
  if (newest.end_offset() < last.end_offset())
    batches.push_back(batch::make_lost_batches(newest.end_offset(), last.end_offset(),
                                               last.main_epoch, newest.append_time_us)
                          .front());

  LostMessages rest = lost;
  rest.remove(from, newest.end_offset());
  replacement.puts.push_back({storage::Table::kCursor, lost_messages_key(id), rest.encode()});
  const auto skipped = with_skipped_ranges(shard, id, originals);
  ANDYX_TRY(skipped);
  replacement.puts.push_back(*skipped);
  const auto index = shard.read_key_index(data_log(id), {});
  ANDYX_TRY(index);
  if (index->head.seed != 0)
    replacement.puts.push_back(
        {storage::Table::kCursor, outdated_key_index_key(id), std::to_string(index->head.seed)});
  ANDYX_TRY(shard.replace(std::move(replacement), false));
  lost = std::move(rest);
  return {};
}

// Stores as many of the first `originals` as can return, and returns the offset at which to
// continue.
Result<Offset> return_first_originals(storage::StorageShard& shard, PartitionId id, Offset from,
                                      std::vector<SharedBytes> originals, LostMessages& lost,
                                      UndecidedTransactions& searched) {
  const batch::Header oldest = *batch::read_header(originals.front().span());
  const auto first = lost_batch_at(shard, data_log(id), std::max(from, oldest.base_offset));
  ANDYX_TRY(first);
  // An older version can have truncated the log without removing the originals.
  if (!*first || (*first)->main_epoch != oldest.main_epoch) return oldest.end_offset();
  if (oldest.base_offset < (*first)->base_offset) {  // The log started inside it.
    auto part = batch::batch_part(originals.front(), (*first)->base_offset, oldest.end_offset());
    ANDYX_TRY(part);
    originals.front() = std::move(*part);
  }
  // A marker stays lost, because the main may since have ended its transaction in another way.
  const auto ends_step = [&](const SharedBytes& bytes) {
    const batch::Header header = *batch::read_header(bytes.span());
    return header.lost() || header.is_marker() || header.base_offset >= (*first)->end_offset() ||
           (header.is_transactional() &&
            searched.contains({header.producer_id, header.transaction}));
  };
  originals.erase(std::ranges::find_if(originals, ends_step), originals.end());
  const auto undecided = prepare_transactions_for_return(shard, id, originals);
  ANDYX_TRY(undecided);
  for (const SharedBytes& bytes : originals) {
    const batch::Header header = *batch::read_header(bytes.span());
    if (header.base_offset == *undecided) searched.insert({header.producer_id, header.transaction});
  }
  std::erase_if(originals,
                [&](const SharedBytes& bytes) { return end_of_batch(bytes) > *undecided; });
  if (originals.empty()) return oldest.end_offset();

  const Offset to = end_of_batch(originals.back());
  const auto last = lost_batch_at(shard, data_log(id), to - 1);
  ANDYX_TRY(last);
  if (*last) ANDYX_TRY(replace_lost_batches(shard, id, **first, **last, originals, lost));
  return to;
}

// Stops after `budget` without success. Sets `returned` to the time of each success.
Status return_originals(storage::StorageShard& shard, PartitionId id, LostMessages& lost,
                        net::Instant::duration budget, net::Instant& returned) {
  const auto state = shard.log_state(data_log(id));
  if (lost.count() == 0 || !state) return {};
  const auto shared_end = SoleCopy::read_shared_loss_end(shard, id);
  ANDYX_TRY(shared_end);
  // Below the reach of compaction, a message could bring back a deleted key.
  const auto marks = ReplicatedLog::read_marks(shard, id);
  ANDYX_TRY(marks);
  const Offset lowest = std::max(*shared_end, marks->reach);
  UndecidedTransactions searched;
  for (Offset from = std::max(state->start_offset, lowest); from < state->end_offset;) {
    if (net::steady_now() > returned + budget) return return_timed_out();
    auto originals = shard.read_lost(data_log(id), from, limits::kMiB);
    if (!originals) {
      const Error& error = originals.error();
      if (error.code == ErrorCode::kIo) ANDYX_TRY(originals);
      if (error.go_on_at <= from) break;
      from = error.go_on_at;
    } else if (batch::read_header(originals->front().span())->base_offset < lowest) {
      from = end_of_batch(originals->front());
    } else {
      const std::uint64_t before = lost.count();
      const auto next =
          return_first_originals(shard, id, from, std::move(*originals), lost, searched);
      // The reclaimer catches up with the earlier steps while this one is repeated.
      if (!next && next.error().code == ErrorCode::kOverloaded) continue;
      ANDYX_TRY(next);
      assert(*next > from);
      from = *next;
      if (lost.count() < before) returned = net::steady_now();
    }
  }
  return {};
}

}  // namespace

// The subject is the partition's id, so that accepting this loss never hides one in a later topic
// with the same name.
Problem loss_problem(const Topic& topic, PartitionId id, std::uint32_t index, std::uint64_t count) {
  Problem loss(problems::kMessagesLost, "partition " + std::to_string(index) + " of topic " +
                                            std::string(short_topic_name(topic.name.path())) +
                                            " has lost " + count_text(count, "message") +
                                            ", which no replica could read");
  loss.set_topic(topic);
  loss.subject = std::to_string(id);
  loss.messages = count;
  loss.is_error = true;
  loss.partitions = {index};
  return loss;
}

Status return_lost_messages(storage::StorageShard& shard, const std::shared_ptr<const Image>& image,
                            PartitionId id, LostMessages& lost) {
  thread_local std::weak_ptr<const Image> budgeted;
  thread_local net::Instant::duration budget{};
  if (std::exchange(budgeted, image).lock() != image) budget = kMaxTimeWithoutReturn;
  if (budget.count() <= 0) return return_timed_out();
  const std::string key = return_attempt_key(id);
  const auto unfinished = shard.get(storage::Table::kCursor, key);
  ANDYX_TRY(unfinished);
  const TimeUs now_us = net::wall_time_us();
  if (const auto started_us = parse_number<TimeUs>(unfinished->value_or(""));
      started_us && now_us - *started_us < kUnfinishedReturnPauseUs)
    return fail(ErrorCode::kTimedOut, "an attempt in the last 24 hours did not finish");
  const auto note = [&](std::optional<std::string> value) {
    return write_durably(shard,
                         {storage::StatePut{storage::Table::kCursor, key, std::move(value)}});
  };
  net::Instant returned = net::steady_now();
  ANDYX_TRY(note(std::to_string(now_us)));
  // A slow sync counts only against later partitions, or this one might not be read at all.
  const auto noting = net::steady_now() - returned;
  Status status = return_originals(shard, id, lost, budget + noting, returned);
  ANDYX_TRY(note(std::nullopt));  // A fenced shard rejects this.
  budget -= net::steady_now() - returned;
  return status;
}

Status drop_outdated_key_index(storage::StorageShard& shard, PartitionId id) {
  const auto seed = shard.get(storage::Table::kCursor, outdated_key_index_key(id));
  ANDYX_TRY(seed);
  if (!*seed) return {};
  const auto index = shard.read_key_index(data_log(id), {});
  if (!index || std::to_string(index->head.seed) == **seed)
    ANDYX_TRY(shard.write_key_index(data_log(id), {}));
  return {};
}

}  // namespace andyx::server
