#include "server/http/messages/search_scan.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <iterator>
#include <limits>

#include "protocol/base/limits.h"

namespace andyx::server::http {
namespace {

// The first read of each partition is small, because few of them may have matches that rank first.
constexpr std::uint64_t kMinScanReadBytes = 32 * limits::kKiB, kMaxScanReadBytes = limits::kMiB;
constexpr std::uint64_t kFirstWindowOffsets = 32, kMaxWindowGrowth = 16;
// The batches at both ends of a window are read twice, so a window spans several reads. These two
// sizes are measured after decompression.
constexpr std::uint64_t kTargetWindowBytes = 4 * limits::kMiB, kMaxWindowBytes = 8 * limits::kMiB;
// Keeps the sum over all partitions within 64 bits.
constexpr Offset kMaxCursorOffset = Offset{1} << 50;

// Removes `prefix` and a number from the start of `text`. Returns false if they are not there.
template <typename Number>
bool take_cursor_number(std::string_view& text, char prefix, Number& number) {
  if (!text.starts_with(prefix)) return false;
  const auto [end, error] = std::from_chars(text.data() + 1, text.data() + text.size(), number);
  text.remove_prefix(end - text.data());
  return error == std::errc{};
}

}  // namespace

// ---- The cursor: "n" or "o" for the order, the total, and ".PARTITION-BEGIN-END" for each range

Result<SearchCursor> SearchCursor::parse(std::string_view text) {
  SearchCursor cursor;
  cursor.newest_first = text.starts_with('n');
  bool is_valid = take_cursor_number(text, cursor.newest_first ? 'n' : 'o', cursor.total);
  while (is_valid && !text.empty()) {
    Range range;
    is_valid = take_cursor_number(text, '.', range.partition) &&
               take_cursor_number(text, '-', range.begin) &&
               take_cursor_number(text, '-', range.end) && range.begin < range.end &&
               range.end <= kMaxCursorOffset &&
               (cursor.ranges.empty() || cursor.ranges.back().partition < range.partition);
    cursor.ranges.push_back(range);
  }
  if (is_valid && !cursor.ranges.empty() && cursor.remaining() <= cursor.total) return cursor;
  return fail(ErrorCode::kBadArgument, "query parameter 'next' is not the cursor of a search",
              "Pass the value of \"next\" from the previous search response unchanged.");
}

std::string SearchCursor::text() const {
  std::string text = fmt::format("{}{}", newest_first ? 'n' : 'o', total);
  for (const auto& [partition, begin, end] : ranges) {
    if (begin < end) text += fmt::format(".{}-{}-{}", partition, begin, end);
  }
  return text;
}

std::uint64_t SearchCursor::remaining() const {
  std::uint64_t offsets = 0;
  for (const Range& range : ranges) offsets += range.end - range.begin;
  return offsets;
}

// ---- Reading

SearchScan::SearchScan(SearchCursor cursor, tools::MessageFilter filter, Limits limits,
                       TopicDecoder decoder)
    : cursor_(std::move(cursor)),
      filter_(std::move(filter)),
      decoder_(std::move(decoder)),
      limits_(limits),
      cutoff_{.time_us = std::numeric_limits<TimeUs>::max()} {
  // If a request cannot visit every partition, it starts with those that have the most left.
  for (const SearchCursor::Range& range : cursor_.ranges) {
    const Rank frontier{.time_us = std::numeric_limits<TimeUs>::min(),
                        .offset = -static_cast<std::int64_t>(range.end - range.begin)};
    states_.push_back({.frontier = frontier, .window_offsets = kFirstWindowOffsets});
  }
}

SearchScan::Rank SearchScan::lowest_frontier() const {
  Rank lowest = cutoff_;
  for (std::size_t index = 0; index < states_.size(); ++index) {
    const SearchCursor::Range& range = cursor_.ranges[index];
    if (range.begin < range.end) lowest = std::min(lowest, states_[index].frontier);
  }
  return lowest;
}

bool SearchScan::has_visited_all() const {
  return lowest_frontier().time_us != std::numeric_limits<TimeUs>::min();
}

// The range with the lowest frontier keeps all of its progress, so the search always advances.
void SearchScan::keep_order() {
  if (!has_visited_all()) return;
  cutoff_ = lowest_frontier();
  trim_matches();
}

// Selects the range whose next message can rank first.
bool SearchScan::choose_range() {
  Rank best = cutoff_;
  for (std::size_t index = 0; index < states_.size(); ++index) {
    const SearchCursor::Range& range = cursor_.ranges[index];
    if (range.begin == range.end || states_[index].frontier >= best) continue;
    best = states_[index].frontier;
    current_ = index;
  }
  return best < cutoff_;
}

std::optional<SearchScan::Read> SearchScan::next_read() {
  if (!window_ && !choose_range()) return std::nullopt;
  const SearchCursor::Range& range = cursor_.ranges[current_];
  const RangeState& state = states_[current_];
  if (cursor_.newest_first && !window_) {
    const Offset begin = range.end - std::min(state.window_offsets, range.end - range.begin);
    window_ = Window{.begin = begin, .next = begin};
  }
  const Offset offset = window_ ? window_->next : range.begin;
  const std::uint64_t expected_bytes =
      std::min(range.end - offset, kMaxScanReadBytes) * state.stored_bytes_per_offset;
  return Read{.partition = range.partition,
              .offset = offset,
              .max_bytes = static_cast<std::uint32_t>(
                  std::clamp(expected_bytes, kMinScanReadBytes, kMaxScanReadBytes))};
}

Status SearchScan::take(client::ReadResult& read) {
  if (!read.messages.empty())
    states_[current_].stored_bytes_per_offset =
        read.messages.size_bytes() / read.messages.count() + 1;
  if (window_) {
    take_backward(read);
  } else {
    take_forward(read);
  }
  return read.messages.status();
}

void SearchScan::skip_corrupt(Offset next_intact) {
  SearchCursor::Range& range = cursor_.ranges[current_];
  const Offset next = std::min(next_intact, range.end);
  if (window_) {
    window_->corrupt_messages += next - window_->next;
    advance_window(next);
  } else {
    corrupt_messages_ += next - std::exchange(range.begin, next);
  }
}

void SearchScan::skip_deleted(Offset start_offset) {
  SearchCursor::Range& range = cursor_.ranges[current_];
  range.begin = std::clamp(start_offset, range.begin, range.end);
  window_.reset();
}

std::uint64_t SearchScan::count_scanned(const client::Message& message) {
  if (filter_.reads_payload() || limits_.shows_decoded)
    decoded_.payload = decoder_.decode_payload(message);
  if (filter_.reads_key() || limits_.shows_decoded) decoded_.key = decoder_.decode_key(message);
  const std::uint64_t bytes = searched_size(message, decoded_);
  ++scanned_messages_;
  scanned_bytes_ += bytes;
  return bytes;
}

void SearchScan::take_forward(client::ReadResult& read) {
  SearchCursor::Range& range = cursor_.ranges[current_];
  Rank& frontier = states_[current_].frontier;
  // A read that does not advance means that only compacted offsets and transaction markers are
  // left.
  const Offset next =
      read.next_offset > range.begin ? std::min(read.next_offset, range.end) : range.end;
  std::uint64_t bytes = 0;
  client::Message message;
  while (read.messages.next(message) && message.offset < range.end) {
    // The clock of a later main can be behind, but ranks must follow the offsets.
    frontier = {.time_us = std::max(frontier.time_us, message.append_time_us),
                .offset = static_cast<std::int64_t>(message.offset),
                .range = current_};
    range.begin = message.offset;
    if (frontier > cutoff_ || bytes > kMaxWindowBytes) return;
    ++range.begin;
    bytes += count_scanned(message);
    if (!is_match(message)) continue;
    add_match(frontier, text_of_match(message));
    trim_matches();
    if (frontier >= cutoff_) return;
  }
  if (read.messages.status()) range.begin = next;
}

void SearchScan::take_backward(client::ReadResult& read) {
  const Offset end = cursor_.ranges[current_].end;
  client::Message message;
  while (read.messages.next(message) && message.offset < end) {
    if (window_->bytes > kMaxWindowBytes) {
      // The messages are larger or denser than expected, so start again nearer to the end.
      states_[current_].window_offsets = (end - message.offset + 1) / 2;
      states_[current_].narrowing = true;
      window_.reset();
      return;
    }
    add_to_window(message);
  }
  if (read.messages.status())
    advance_window(read.next_offset > window_->next ? read.next_offset : end);
}

// ---- Windows

void SearchScan::add_to_window(const client::Message& message) {
  Window& window = *window_;
  // The clock of a later main can be behind, but ranks must follow the offsets.
  TimeUs time_us = std::max(states_[current_].frontier.time_us, -message.append_time_us);
  if (window.newest) time_us = std::min(time_us, window.newest->time_us);
  const Rank rank{
      .time_us = time_us, .offset = -static_cast<std::int64_t>(message.offset), .range = current_};
  window.newest = rank;
  if (!window.oldest) window.oldest = rank;
  window.bytes += count_scanned(message);
  if (!is_match(message)) return;
  if (rank > cutoff_) {
    window.left_out = rank;
    return;
  }
  auto& matches = window.matches;
  window.text_bytes += matches.emplace_back(rank, text_of_match(message)).second.size();
  while (exceeds_limits(matches.size(), window.text_bytes, matches.front().second.size())) {
    window.left_out = matches.front().first;
    window.text_bytes -= matches.front().second.size();
    matches.pop_front();
  }
}

void SearchScan::advance_window(Offset next) {
  window_->next = next;
  if (next >= cursor_.ranges[current_].end) finish_window();
}

void SearchScan::finish_window() {
  Window window = *std::exchange(window_, std::nullopt);
  RangeState& state = states_[current_];
  const std::uint64_t offsets =
      std::exchange(cursor_.ranges[current_].end, window.begin) - window.begin;
  if (window.bytes > 0) {
    const double growth = std::min(static_cast<double>(kMaxWindowGrowth),
                                   kTargetWindowBytes / static_cast<double>(window.bytes));
    state.window_offsets = 1 + static_cast<std::uint64_t>(static_cast<double>(offsets) * growth);
    state.narrowing = false;
  } else {
    // This is a gap that compaction has left. Bisection finds where it begins.
    state.window_offsets =
        state.narrowing ? std::max(offsets / 2, kFirstWindowOffsets) : offsets * kMaxWindowGrowth;
  }
  if (window.oldest) state.frontier = *window.oldest;
  corrupt_messages_ += window.corrupt_messages;
  for (auto& [rank, text] : window.matches) add_match(rank, std::move(text));
  if (window.left_out) postpone(*window.left_out);
  trim_matches();
}

// ---- Matches

bool SearchScan::is_match(const client::Message& message) {
  return filter_.matches(message, {formats::decoded_json(decoded_.payload)},
                         {formats::decoded_json(decoded_.key)});
}

std::string SearchScan::text_of_match(const client::Message& message) const {
  std::string text = message_line(message, limits_.preview_bytes,
                                  limits_.shows_decoded ? decoded_ : formats::DecodedMessage{});
  text.back() = ',';
  return text;
}

bool SearchScan::exceeds_limits(std::size_t count, std::size_t text_bytes,
                                std::size_t last_bytes) const {
  return count > limits_.count || text_bytes - last_bytes >= limits_.text_bytes;
}

void SearchScan::add_match(Rank rank, std::string text) {
  text_bytes_ += text.size();
  matches_.emplace(rank, std::move(text));
}

// Puts a match back into its range, and leaves everything from there on to the next request.
void SearchScan::postpone(Rank rank) {
  SearchCursor::Range& range = cursor_.ranges[rank.range];
  if (cursor_.newest_first) {
    range.end = std::max(range.end, static_cast<Offset>(-rank.offset) + 1);
  } else {
    range.begin = std::min(range.begin, static_cast<Offset>(rank.offset));
  }
  cutoff_ = std::min(cutoff_, rank);
}

void SearchScan::trim_matches() {
  while (!matches_.empty()) {
    const auto last = std::prev(matches_.end());
    const auto& [rank, text] = *last;
    if (rank <= cutoff_ && !exceeds_limits(matches_.size(), text_bytes_, text.size())) {
      if (matches_.size() == limits_.count || text_bytes_ >= limits_.text_bytes) cutoff_ = rank;
      return;
    }
    postpone(rank);
    text_bytes_ -= text.size();
    matches_.erase(last);
  }
}

std::string SearchScan::matches() const {
  std::string joined;
  joined.reserve(text_bytes_);
  for (const auto& [rank, text] : matches_) joined += text;
  if (!joined.empty()) joined.pop_back();
  return joined;
}

std::size_t SearchScan::memory_bytes() const {
  return text_bytes_ + (window_ ? window_->text_bytes : 0) + filter_.buffer_bytes();
}

}  // namespace andyx::server::http
