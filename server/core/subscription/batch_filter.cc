#include "server/core/subscription/batch_filter.h"

#include <algorithm>
#include <cassert>

#include "protocol/base/limits.h"
#include "protocol/base/try.h"
#include "protocol/batch/record_decode.h"
#include "protocol/filter/batch_search.h"
#include "server/core/batch/views.h"

namespace andyx::server {
namespace {

// What a filter needs of a record. Filling a batch::Record would take as long as the search does.
struct FilteredRecord {
  std::optional<std::string_view> key;
  std::string_view payload;
  std::vector<batch::RecordHeader> headers;
};

void append_offset(std::vector<OffsetRange>& ranges, Offset offset) {
  if (!ranges.empty() && ranges.back().last + 1 == offset)
    ranges.back().last = offset;
  else
    ranges.push_back({offset, offset});
}

// Returns the offset at which the decoder has ended the evaluation, if it has.
Result<std::optional<Offset>> filter_piece(tools::MessageFilter& filter, const SharedBytes& piece,
                                           OffsetRange wanted, const FilterDecoder& decode,
                                           FilterResult& result) {
  const auto reader = batch::BatchReader::open(piece.span());
  if (!reader) return std::unexpected(reader.error());
  const ByteSpan body = reader->body();
  tools::BatchSearch search(filter, {reinterpret_cast<const char*>(body.data()), body.size()});
  const bool reads_payload = filter.reads_payload(), reads_key = filter.reads_key();
  const batch::Header& header = reader->header();
  const Offset last = std::min(wanted.last, header.last_offset());
  FilteredRecord record;
  for (Offset offset = std::max(wanted.first, header.base_offset); offset <= last; ++offset) {
    const auto index = static_cast<std::uint32_t>(offset - header.base_offset);
    batch::RecordParts parts;
    if (const char* fault = batch::decode_record(*reader, index, parts, record.headers))
      return batch::bad_record(index, fault);
    const auto framing =
        reads_payload ? formats::find_framing(parts.payload, record.headers) : std::nullopt;
    if (framing || search.may_match(parts.payload)) {
      record.key = parts.has_key ? std::optional(parts.key) : std::nullopt;
      record.payload = parts.payload;
      const auto key_framing =
          reads_key ? formats::find_key_framing(record.key, record.headers) : std::nullopt;
      const auto key =
          key_framing ? decode(offset, formats::Part::kKey, *key_framing) : tools::Decoding{};
      if (!key) return offset;
      const auto payload =
          framing ? decode(offset, formats::Part::kPayload, *framing) : tools::Decoding{};
      if (!payload) return offset;
      ++result.candidates;
      if (filter.matches(record, *payload, *key)) continue;
      if (framing && !payload->json && !payload->is_unknown &&
          filter.matches(record, {.is_unknown = true}, *key))
        append_offset(result.without_schema, offset);
    }
    append_offset(result.rejected, offset);
  }
  return {};
}

}  // namespace

std::span<const OffsetRange> FilterResult::rejected_from(Offset offset, std::size_t count) const {
  const std::span rest(std::ranges::lower_bound(rejected, offset, {}, &OffsetRange::last),
                       rejected.end());
  return rest.first(std::min(rest.size(), count));
}

std::uint64_t FilterResult::count_without_schema(Offset from, Offset to) const {
  std::uint64_t count = 0;
  for (auto range = std::ranges::lower_bound(without_schema, from, {}, &OffsetRange::last);
       from < to && range != without_schema.end() && range->first < to; ++range)
    count += std::min(range->last + 1, to) - std::max(range->first, from);
  return count;
}

Result<FilterResult> apply_filter(tools::MessageFilter& filter,
                                  std::span<const SharedBytes> batches, OffsetRange wanted,
                                  const FilterDecoder& decode) {
  constexpr std::size_t kMaxEvaluatedBytes = 2 * limits::kMiB;
  assert(!batches.empty());
  const Offset first = batch::read_header(batches.front().span())->base_offset;
  FilterResult result{.first = wanted.first, .end = first};
  std::size_t bytes = 0;
  for (const SharedBytes& stored : batches) {
    const batch::Header header = *batch::read_header(stored.span());
    if (header.base_offset != result.end || bytes >= kMaxEvaluatedBytes) break;
    const auto pieces = batch::native_view(stored);
    if (!pieces) return std::unexpected(pieces.error());
    for (const SharedBytes& piece : *pieces) {
      const batch::Header converted = *batch::read_header(piece.span());
      if (converted.records() == 0) continue;
      bytes += converted.body_bytes;
      const auto ended = filter_piece(filter, piece, wanted, decode, result);
      ANDYX_TRY(ended);
      if (const std::optional<Offset> end = *ended) {
        result.end = *end;
        return result;
      }
    }
    result.end = std::min(header.end_offset(), wanted.last + 1);
  }
  return result;
}

}  // namespace andyx::server
