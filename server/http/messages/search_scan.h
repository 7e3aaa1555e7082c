// The scan of one search request: it chooses what to read next, filters what was read, and merges
// the matches of all partitions by append time. It has no clock and does no I/O. One thread at a
// time.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "andyx/admin.h"
#include "andyx/message_batch.h"
#include "protocol/filter/message_filter.h"
#include "server/http/messages/fetch.h"

namespace andyx::server::http {

// The offsets that a search has yet to scan. The client keeps it between requests, as `next`.
struct SearchCursor {
  struct Range {
    std::uint32_t partition = 0;
    Offset begin = 0, end = 0;
  };

  bool newest_first = true;
  std::uint64_t total = 0;    // the number of offsets when the search started
  std::vector<Range> ranges;  // in ascending order of partitions

  // Returns kBadArgument unless `text` has the format of text().
  static Result<SearchCursor> parse(std::string_view text);
  std::string text() const;
  std::uint64_t remaining() const;
};

class SearchScan {
 public:
  struct Limits {
    std::size_t count = 0;          // of matches
    std::size_t text_bytes = 0;     // of their JSON, which the last match may exceed
    std::size_t preview_bytes = 0;  // of each payload
    bool shows_decoded = false;
  };
  struct Read {
    std::uint32_t partition = 0;
    Offset offset = 0;
    std::uint32_t max_bytes = 0;
  };

  SearchScan(SearchCursor cursor, tools::MessageFilter filter, Limits limits, TopicDecoder decoder);

  // Returns nothing if no further read can change the result. Otherwise, report the outcome of the
  // read with one of the following three functions before you call this one again.
  std::optional<Read> next_read();
  Status take(client::ReadResult& read);
  void skip_corrupt(Offset next_intact);
  void skip_deleted(Offset start_offset);

  // Returns whether the time of the next message is known for every range.
  bool has_visited_all() const;
  // Leaves those matches to the next request that an unscanned message could precede. Call it
  // before you end the scan early. It does nothing unless has_visited_all().
  void keep_order();

  // Returns where the search continues after matches().
  const SearchCursor& cursor() const { return cursor_; }
  // Returns whether some of what was read would have to be read again from cursor().
  bool has_unsaved_work() const { return window_.has_value(); }
  // Returns the JSON objects of the matches, in order and separated by commas.
  std::string matches() const;
  std::uint64_t scanned_messages() const { return scanned_messages_; }
  std::uint64_t scanned_bytes() const { return scanned_bytes_; }
  std::uint64_t corrupt_messages() const { return corrupt_messages_; }
  std::size_t memory_bytes() const;

 private:
  // The place of a message in the result. For newest first, the time and the offset are negated.
  struct Rank {
    TimeUs time_us = 0;
    std::int64_t offset = 0;
    std::size_t range = 0;  // an index into the cursor's ranges

    auto operator<=>(const Rank&) const = default;
  };

  // What is known about the range with the same index.
  struct RangeState {
    Rank frontier;  // all messages that have not been scanned rank after it
    std::uint64_t window_offsets = 0;
    std::uint64_t stored_bytes_per_offset = 0;  // 0 until the first read
    bool narrowing = false;                     // a window was too large
  };

  // A log can only be read forward. To scan backward, the last offsets of a range are read as a
  // window, whose matches count only when all of it has been read.
  struct Window {
    Offset begin = 0, next = 0;
    std::uint64_t bytes = 0, corrupt_messages = 0;
    std::optional<Rank> oldest{}, newest{};  // of its messages
    std::optional<Rank> left_out{};          // the newest match that is not in `matches`
    std::deque<std::pair<Rank, std::string>> matches{};
    std::size_t text_bytes = 0;
  };

  Rank lowest_frontier() const;
  bool choose_range();
  std::uint64_t count_scanned(const client::Message& message);
  bool is_match(const client::Message& message);
  std::string text_of_match(const client::Message& message) const;
  bool exceeds_limits(std::size_t count, std::size_t text_bytes, std::size_t last_bytes) const;
  void take_forward(client::ReadResult& read);
  void take_backward(client::ReadResult& read);
  void add_to_window(const client::Message& message);
  void advance_window(Offset next);
  void finish_window();
  void add_match(Rank rank, std::string text);
  void postpone(Rank rank);
  void trim_matches();

  SearchCursor cursor_;
  tools::MessageFilter filter_;
  TopicDecoder decoder_;
  formats::DecodedMessage decoded_;  // of the message that was counted last
  const Limits limits_;
  std::vector<RangeState> states_;
  std::size_t current_ = 0;  // the range that is being read
  std::optional<Window> window_;
  std::map<Rank, std::string> matches_;
  std::size_t text_bytes_ = 0;
  Rank cutoff_;  // messages that rank after it are left to the next request
  std::uint64_t scanned_messages_ = 0, scanned_bytes_ = 0, corrupt_messages_ = 0;
};

}  // namespace andyx::server::http
