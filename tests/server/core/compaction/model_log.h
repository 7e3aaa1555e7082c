// A log in memory for the tests of compaction, with the records of each batch decoded.
#pragma once

#include <doctest/doctest.h>

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "server/core/compaction/compaction_pass.h"

namespace andyx::server::compaction_test {

struct ModelRecord {
  Offset offset = 0;
  std::string key;  // "-" if it has none
  bool is_tombstone = false;
};

struct ModelBatch {
  explicit ModelBatch(SharedBytes stored) : bytes(std::move(stored)) {
    batch::BatchEditor editor;
    if (const Status opened = editor.open(bytes); !opened) FAIL(opened.error().message);
    header = editor.header();
    for (const batch::RecordKey& record : editor.records()) {
      records.push_back(
          {record.offset, std::string(record.has_key() ? record.key : "-"), record.is_tombstone});
    }
  }

  Offset from() const { return header.base_offset; }
  Offset to() const { return header.end_offset(); }

  SharedBytes bytes;
  batch::Header header;
  std::vector<ModelRecord> records;
  bool corrupt = false;
};

class ModelLog final : public CompactedLog {
 public:
  // Returns the batch that holds the offset, or the next one.
  std::vector<ModelBatch>::iterator find(Offset offset) {
    return std::ranges::upper_bound(batches, offset, {}, &ModelBatch::to);
  }
  Offset end() const { return batches.empty() ? first : batches.back().to(); }
  void advance_start(Offset offset) {
    first = offset;
    batches.erase(batches.begin(), find(offset));
  }
  AbortedTransactions all_aborted() const {
    std::vector<AbortedTransaction> list;
    for (const auto& [marker, transaction] : abort_rows) list.push_back(transaction);
    return AbortedTransactions(std::move(list));
  }

  Offset start() override { return first; }
  Result<std::vector<Extent>> extents(Offset /*from*/, Offset /*to*/) override {
    std::vector<Extent> result;
    for (const ModelBatch& batch : batches)
      result.push_back({batch.from(), batch.to(), batch.bytes.size()});
    return result;
  }
  Result<std::vector<SharedBytes>> read(Offset from, std::size_t max_bytes) override {
    if (from < first) return fail(ErrorCode::kOffsetOutOfRange, "below the start");
    std::vector<SharedBytes> result;
    std::size_t bytes = 0;
    for (auto at = find(from); at != batches.end(); ++at) {
      bytes += at->bytes.size();
      if (!result.empty() && (at->corrupt || bytes > max_bytes)) break;
      if (at->corrupt) return fail(ErrorCode::kCorrupt, "corrupt");
      result.push_back(at->bytes);
    }
    return result;
  }
  Result<AbortedTransactions> aborted(Offset /*from*/, Offset /*to*/) override {
    return all_aborted();
  }
  Status replace(const std::vector<SharedBytes>& replacement,
                 std::span<const Offset> abort_markers) override {
    const std::vector<ModelBatch> decoded(replacement.begin(), replacement.end());
    if (batches.empty() || decoded.front().from() < batches.front().from())
      return fail(ErrorCode::kOffsetOutOfRange, "below the start");
    const auto from = find(decoded.front().from()), to = find(decoded.back().to());
    if (from->from() != decoded.front().from() || std::prev(to)->to() != decoded.back().to())
      FAIL("a replacement does not end at batch boundaries");
    if (std::any_of(from, to, [](const ModelBatch& batch) { return batch.corrupt; }))
      return fail(ErrorCode::kCorrupt, "corrupt");
    batches.insert(batches.erase(from, to), decoded.begin(), decoded.end());
    for (const Offset marker : abort_markers) abort_rows.erase(marker);
    return {};
  }

  Offset first = 0;
  std::vector<ModelBatch> batches;
  std::map<Offset, AbortedTransaction> abort_rows;
};

}  // namespace andyx::server::compaction_test
