// One node of the simulation: its disk, and the shell around its cores. Every write is durable at
// once.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "protocol/base/injected_fault.h"
#include "server/core/compaction/compaction_core.h"
#include "server/core/partition/producer_table.h"
#include "server/core/replication/main_core.h"
#include "server/core/replication/replica_core.h"
#include "tests/server/core/compaction/model_log.h"

namespace andyx::server::compaction_test {

struct SimCopy {
  // Batches of another copy that are on their way here.
  struct Transfer {
    FetchAnswer answer{};  // of a repair, only the marks
    std::vector<ModelBatch> batches{};
  };

  void start(const CompactionSettings& settings) {
    ++incarnation;
    copy = {.start = log.first, .end = log.end(), .durable = log.end(), .committed = log.first};
    copy.epochs = stored_epochs;
    if (!log.batches.empty()) copy.marks = stored_marks;
    replay();
    compaction.emplace(copy.marks);
    compaction->set_settings(settings, 0);
    compaction->set_history(CleanHistory::decode(stored_history));
  }
  void crash() {
    main.reset();
    replica.reset();
    pass.reset();
    compaction.reset();
    fetch.reset();
    fetched.reset();
    repair.reset();
  }
  bool is_up() const { return compaction.has_value(); }
  bool is_corrupt() const {
    // NOLINTNEXTLINE(readability-use-anyofallof): runs in every step, and tests are not optimized
    for (const ModelBatch& batch : log.batches) {
      if (batch.corrupt) return true;
    }
    return false;
  }

  void store(const ModelBatch& batch) {
    log.batches.push_back(batch);
    producers.record(batch.header);
    producers.durable(batch.to());
    if (batch.header.is_marker() && producers.last_abort_row())
      log.abort_rows[batch.from()] = producers.last_abort_row()->transaction;
    stored_epochs = copy.epochs;
    stored_marks = copy.marks;
  }
  void truncate(const CutLog& cut) {
    cancel_pass();
    const Offset from = cut.restart_at ? 0 : cut.from;
    log.batches.erase(log.find(from), log.batches.end());
    log.abort_rows.erase(log.abort_rows.lower_bound(from), log.abort_rows.end());
    stored_epochs.truncate(from);
    if (cut.restart_at) {
      log.first = *cut.restart_at;
      stored_marks = {};
    }
    replay();
  }
  void replay() {
    producers = {};
    for (const ModelBatch& batch : log.batches) producers.replay(batch.header);
    producers.durable(log.end());
  }
  void save() {
    stored_marks = copy.marks;
    stored_history = compaction->history().encode();
  }
  void cancel_pass() {
    pass.reset();
    if (compaction) compaction->cancelled();
  }

  LogFacts facts() {
    producers.transactions().committed(copy.committed);
    LogFacts result{.start = log.first,
                    .stable = injected(InjectedFault::kCompactsUnstable)
                                  ? copy.committed
                                  : producers.transactions().stable_offset(copy.committed)};
    for (const ModelBatch& batch : log.batches) {
      result.bytes += batch.bytes.size();
      result.last_append_us = batch.header.append_time_us;
    }
    return result;
  }
  LogMeasure measure(const MeasureRequest& request) const {
    LogMeasure result{.limit = request.to};
    for (const ModelBatch& batch : log.batches) {
      const TimeUs time_us = batch.header.append_time_us;
      if (batch.corrupt || time_us >= request.appended_before_us.value_or(time_us + 1))
        result.limit = std::min(result.limit, batch.from());
      result.log_bytes += batch.bytes.size();
      if (batch.to() <= request.from) {
        result.clean_bytes += batch.bytes.size();
        continue;
      }
      if (result.backlog_bytes == 0) result.oldest_dirty_us = time_us;
      result.backlog_bytes += batch.bytes.size();
      if (batch.to() <= result.limit) result.dirty_bytes += batch.bytes.size();
    }
    return result;
  }

  NodeId id = 0;
  // The disk.
  ModelLog log;
  EpochTable stored_epochs;
  CompactionMarks stored_marks;
  std::string stored_history;
  // The memory.
  Incarnation incarnation = 0;
  LocalCopy copy;
  ProducerTable producers;
  std::unique_ptr<MainCore> main;
  std::unique_ptr<ReplicaCore> replica;
  std::optional<CompactionCore> compaction;
  std::unique_ptr<CompactionPass> pass;
  std::optional<FetchEntry> fetch;
  std::optional<Transfer> fetched, repair;
  // For the faults and the checks.
  std::uint32_t fetch_permille = 1000, clean_permille = 1000;
  bool founder = false;  // it has had a copy from the beginning, and no dirty data of others
  Offset highest_clean = 0;
};

}  // namespace andyx::server::compaction_test
