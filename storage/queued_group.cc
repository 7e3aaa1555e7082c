#include "storage/queued_group.h"

#include <string>

#include "protocol/batch/batch_reader.h"

namespace andyx::storage {
namespace {

constexpr std::size_t kGroupOverheadBytes = 64;
constexpr std::size_t kEntryOverheadBytes = 64;  // key, memtable node, WriteBatch record

}  // namespace

AppendInfo info_of(const batch::Header& header) {
  return {.base = header.base_offset,
          .end = header.end_offset(),
          .epoch = header.main_epoch,
          .append_time_us = header.append_time_us,
          .size_bytes = header.size_bytes,
          .max_time_us = header.last_time_us};
}

Result<std::vector<AppendInfo>> inspect_restored(const std::vector<SharedBytes>& batches) {
  if (batches.empty()) return fail(ErrorCode::kBadArgument, "there is no batch to restore");
  std::vector<AppendInfo> infos;
  infos.reserve(batches.size());
  for (const SharedBytes& bytes : batches) {
    const auto header = batch::read_header(bytes.span());
    if (!header) return std::unexpected(header.error());
    if (Status whole = batch::verify_checksum(bytes.span(), *header); !whole)
      return std::unexpected(whole.error());
    if (!infos.empty() && infos.back().end != header->base_offset) {
      return fail(ErrorCode::kBadArgument,
                  "the batches to restore are not contiguous: one ends at offset " +
                      std::to_string(infos.back().end) + ", but the next starts at " +
                      std::to_string(header->base_offset));
    }
    infos.push_back(info_of(*header));
  }
  return infos;
}

std::unexpected<Error> not_replaceable(ErrorCode code, LogId log, Offset from, Offset to) {
  return fail(code, "log " + std::to_string(log) +
                        " has no whole batches for exactly the offsets " + std::to_string(from) +
                        " to " + std::to_string(to - 1));
}

std::unexpected<Error> replacement_cancelled(LogId log) {
  return fail(ErrorCode::kShuttingDown,
              "the replacement of batches in log " + std::to_string(log) + " was cancelled");
}

Result<QueuedGroup> inspect_group(WriteGroup group, WriteObserver& observer) {
  QueuedGroup queued;
  queued.observer = &observer;
  queued.charged_bytes = kGroupOverheadBytes;
  queued.infos.reserve(group.appends.size());
  for (const LogAppend& append : group.appends) {
    auto header = batch::read_header(append.batch.span());
    if (!header) return std::unexpected(header.error());
    if (header->size_bytes != append.batch.size()) {
      return fail(ErrorCode::kBadBatch, "append to log " + std::to_string(append.log) + ": " +
                                            std::to_string(append.batch.size()) +
                                            " bytes are present, but the batch's size is " +
                                            std::to_string(header->size_bytes));
    }
    queued.infos.push_back(info_of(*header));
    queued.charged_bytes += append.batch.size() + kEntryOverheadBytes;
  }
  for (const StatePut& put : group.puts) {
    if (put.key.empty()) return fail(ErrorCode::kBadArgument, "state key is empty");
    queued.charged_bytes +=
        put.key.size() + (put.value ? put.value->size() : 0) + kEntryOverheadBytes;
  }
  queued.group = std::move(group);
  return queued;
}

void ResultsByObserver::add(WriteObserver* observer, WriteResult result) {
  for (auto& [known, results] : results_) {
    if (known == observer) {
      results.push_back(result);
      return;
    }
  }
  results_.emplace_back(observer, std::vector<WriteResult>{result});
}

void ResultsByObserver::publish() {
  for (auto& [observer, results] : results_) observer->on_written(std::move(results));
  results_.clear();
}

}  // namespace andyx::storage
