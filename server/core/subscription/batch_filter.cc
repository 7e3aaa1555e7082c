#include "server/core/subscription/batch_filter.h"

#include <fmt/format.h>

#include <algorithm>
#include <cassert>

#include "protocol/base/limits.h"
#include "protocol/base/try.h"
#include "protocol/text/utf8.h"
#include "server/core/batch/views.h"

namespace andyx::server {
namespace {

// Returns the offset at which the decoder has ended the evaluation, if it has.
Result<std::optional<Offset>> filter_piece(tools::MessageFilter& filter, const SharedBytes& piece,
                                           OffsetRange wanted, const FilterDecoder& decode,
                                           std::vector<OffsetRange>& rejected) {
  const auto reader = batch::BatchReader::open(piece.span());
  if (!reader) return std::unexpected(reader.error());
  batch::Record record;
  const batch::Header& header = reader->header();
  for (Offset offset = std::max(wanted.first, header.base_offset);
       offset <= std::min(wanted.last, header.last_offset()); ++offset) {
    const auto index = static_cast<std::uint32_t>(offset - header.base_offset);
    ANDYX_TRY(reader->read(index, record));
    std::optional<std::string_view> payload = record.payload;
    if (const auto framing = filter.reads_payload()
                                 ? formats::find_framing(record.payload, record.headers)
                                 : std::nullopt) {
      const formats::Decoded* const decoded = decode(offset, *framing);
      if (decoded == nullptr) return offset;
      payload = decoded->json;
      if (!decoded->error.empty()) payload.reset();
    }
    if (filter.matches(record, payload)) continue;
    if (!rejected.empty() && rejected.back().last + 1 == record.offset)
      rejected.back().last = record.offset;
    else
      rejected.push_back({record.offset, record.offset});
  }
  return {};
}

}  // namespace

Result<tools::MessageFilter> compile_filter(const DeliveryFilter& filter) {
  for (std::string_view text : {std::string_view(filter.where), std::string_view(filter.key)}) {
    if (text.size() <= limits::kMaxFilterBytes && is_utf8(text)) continue;
    return fail(
        ErrorCode::kBadArgument,
        fmt::format(
            "the conditions and the key of a filter must each be UTF-8 text of at most {} bytes",
            limits::kMaxFilterBytes),
        "Shorten the filter, or let the producers set a header to filter by.");
  }
  tools::FilterOptions options;
  if (!filter.where.empty()) options.conditions = {filter.where};
  if (!filter.key.empty()) options.key = filter.key;
  return tools::MessageFilter::create(std::move(options));
}

std::span<const OffsetRange> FilterResult::rejected_from(Offset offset, std::size_t count) const {
  const std::span rest(std::ranges::lower_bound(rejected, offset, {}, &OffsetRange::last),
                       rejected.end());
  return rest.first(std::min(rest.size(), count));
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
      const auto ended = filter_piece(filter, piece, wanted, decode, result.rejected);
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
