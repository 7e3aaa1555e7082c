#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <deque>
#include <span>
#include <thread>
#include <utility>

#include "clients/text/cluster_time.h"
#include "clients/text/show_text.h"
#include "protocol/base/try.h"
#include "protocol/net/loop.h"
#include "tools/cli/last_messages.h"
#include "tools/cli/message_printer.h"
#include "tools/cli/print_result.h"
#include "tools/cli/search_hints.h"
#include "tools/cli/session.h"
#include "tools/cli/topic_pattern.h"
#include "tools/cli/transaction_commands.h"
#include "tools/cli/transfer_progress.h"
#include "tools/common/output.h"

namespace andyx::cli {
namespace {

constexpr std::uint32_t kReadBytes = 1'048'576;
constexpr std::uint32_t kFollowWaitMs = 100;  // of one round over all partitions
constexpr std::uint32_t kMinWaitMs = 5;
// How long all topics together wait for a failover before partitions count as offline.
constexpr std::uint64_t kFailoverWaitMs = 2'000;
constexpr std::chrono::milliseconds kFailoverPoll{100};
constexpr std::uint64_t kRecheckOfflineMs = 2'000;  // with --follow
// How long --follow continues after --until, for messages that were not yet committed.
constexpr TimeUs kUntilGraceUs = 1'000'000;
constexpr std::uint64_t kMinFilteredOffsets = 1'024;  // of the first range that --last searches
constexpr std::size_t kMaxHintLookups = 10;  // of key subjects, after a search without a match

struct Source {
  std::string topic;
  std::string label;  // of its messages
};

// Where reading stands in one partition.
struct Cursor {
  const Source* source = nullptr;
  std::uint32_t partition = 0;
  Offset next = 0;
  Offset end = 0;                         // committed when reading began, or the offset of --until
  Offset print_from = 0;                  // --from may lie beyond what there is yet
  bool located = false;                   // the offsets above have been looked up
  bool offline = false;                   // the partition is skipped
  bool has_read = false;                  // a read has succeeded
  ProducerId blocking_producer = 0;       // its open transaction follows `end`
  std::optional<Offset> searched_from{};  // --last has already seen the messages from here on
};

MessageDecoder::Purpose decoding_of(const Read& command, const tools::MessageFilter& filter) {
  const bool searches = filter.reads_payload() || filter.reads_key();
  return searches && !command.decode ? MessageDecoder::Purpose::kSearch
                                     : decoding_if(command.decode);
}

class Reading {
 public:
  Reading(Session& session, const Read& command, tools::MessageFilter filter)
      : admin_(filter.matches_everything() ? session.client.admin()
                                           : session.client.admin().browsing()),
        timeout_ms_(session.options.timeout_ms),
        command_(command),
        printer_(session, command, are_several(command.topics)),
        decoder_(admin_, decoding_of(command, filter)),
        output_(STDOUT_FILENO),
        filter_(std::move(filter)),
        following_(command.follow && !until_has_passed()),
        transfer_(
            filter_.matches_everything() ? "exported" : "scanned",
            !following_ && !command.last &&
                (output_is_file() || (!filter_.matches_everything() && prints_to_terminal_))) {
    decoder_.search_in(filter_.reads_payload(), filter_.reads_key());
  }

  // Messages that are damaged on the disk are missing in what was printed.
  bool damaged() const { return damaged_; }
  // Returns true if partitions were skipped because they are offline.
  bool incomplete() const { return std::ranges::any_of(cursors_, &Cursor::offline); }

  // Returns the partitions that were read only up to an open transaction.
  BlockedPartitions blocked_partitions() const {
    BlockedPartitions blocked;
    for (const Cursor& cursor : cursors_) {
      if (cursor.blocking_producer != 0 && !command_.follow && !enough())
        blocked[{cursor.source->topic, cursor.blocking_producer}].push_back(cursor.partition);
    }
    return blocked;
  }

  // Prints what was read before an error, too.
  Status run() {
    const Status read = read_all();
    const Status flushed = output_.flush();
    if (undecoded_ > 0) {
      transfer_.clear();
      print_note(
          "skipped " + counted(undecoded_, "message") +
          " with a schema id that could not be decoded; to see why, read with --decode and without a search");
    }
    if (read && printed_ == 0 && read_messages_ > 0) explain_empty_result();
    return read ? flushed : read;
  }

 private:
  void explain_empty_result() {
    transfer_.clear();
    hint_at_key_condition(command_.filter.conditions);
    if (!command_.key || has_candidate_) return;
    for (std::size_t i = 0; i < std::min(sources_.size(), kMaxHintLookups); ++i) {
      if (hint_at_key_schema(admin_, sources_[i].topic)) return;
    }
  }

  static std::uint64_t now_ms() { return net::monotonic_ns() / 1'000'000; }

  using Cursors = std::span<Cursor>;

  // Topic after topic; what is followed, all together.
  Status read_all() {
    if (Status found = find_sources(); !found) return found;
    std::vector<std::size_t> ends;  // of each topic's cursors
    for (const Source& source : sources_) {
      if (Status found = find_cursors(source); !found) return found;
      ends.push_back(cursors_.size());
    }
    if (Status there = check_offset(); !there) return there;
    for (const Cursor& cursor : cursors_) total_ += cursor.end - std::min(cursor.next, cursor.end);
    std::size_t begin = 0;
    for (const std::size_t end : ends) {
      const Cursors of_topic = Cursors(cursors_).subspan(begin, end - begin);
      begin = end;
      progress_ms_ = now_ms();
      if (command_.last) {
        if (Status last = read_last(of_topic, *command_.last); !last) return last;
      }
      if (following_) continue;
      if (Status read = read_on(of_topic); !read) return read;
    }
    return following_ ? read_on(cursors_) : Status{};
  }

  Status read_on(Cursors cursors) {
    progress_ms_ = now_ms();
    idle_ = false;
    while (!finished(cursors)) {
      const std::uint64_t printed_before = position_;
      // Nothing came in the last round: wait at the server rather than ask again at once.
      const std::uint32_t wait_ms = idle_ ? wait_of_one_read(cursors.size()) : 0;
      for (Cursor& cursor : cursors) {
        const Status read = read_some(cursor, wait_ms, [&](const client::Message& message) {
          return print(*cursor.source, message);
        });
        if (!read) return read;
        if (finished(cursors)) break;
      }
      idle_ = position_ == printed_before;
      if (Status flushed = output_.flush(); !flushed) return flushed;
      output_.watch_reader({});
      if (following_) {
        if (Status resumed = resume_offline(); !resumed) return resumed;
        if (Status stopped = stop_following_after_until(); !stopped) return stopped;
      }
      if (Status moves = check_progress(!idle_ || following_); !moves) return moves;
    }
    return {};
  }

  bool until_has_passed() const {
    return command_.until && tools::cluster_time_us() - kUntilGraceUs >= *command_.until;
  }

  // Leaves only the messages before --until to be read.
  Status stop_following_after_until() {
    if (!until_has_passed()) return {};
    for (Cursor& cursor : cursors_) {
      if (cursor.offline) continue;
      if (Status found = end_at_until(cursor); !found) return found;
    }
    following_ = false;
    progress_ms_ = now_ms();
    return {};
  }

  Status end_at_until(Cursor& cursor) {
    const auto found = admin_.lookup_offset(cursor.source->topic, cursor.partition,
                                            client::Start::time(*command_.until));
    if (!found) return skip_if_offline(cursor, found.error());
    cursor.end = found->offset;
    return {};
  }

  static std::uint32_t wait_of_one_read(std::size_t cursors) {
    return std::max(kMinWaitMs, kFollowWaitMs / static_cast<std::uint32_t>(cursors));
  }

  Status find_sources() {
    auto topics = expand_topics(admin_, command_.topics);
    if (!topics) return std::unexpected(topics.error());
    for (std::string& topic : *topics) {
      std::string label = printer_.label(topic);
      sources_.push_back({std::move(topic), std::move(label)});
    }
    return {};
  }

  Status find_cursors(const Source& source) {
    const auto topic = describe_after_failover(source);
    if (!topic) return std::unexpected(topic.error());
    const auto partitions = static_cast<std::uint32_t>(topic->partitions.size());
    if (command_.partition && *command_.partition >= partitions) {
      return fail(ErrorCode::kUnknownPartition, "topic '" + source.topic +
                                                    "' has partitions 0 to " +
                                                    std::to_string(partitions - 1) + ", not " +
                                                    std::to_string(*command_.partition));
    }
    const std::uint32_t first = command_.partition.value_or(0);
    const std::uint32_t last = command_.partition.value_or(partitions - 1);
    const std::size_t begin = cursors_.size();
    for (std::uint32_t partition = first; partition <= last; ++partition)
      cursors_.push_back({.source = &source, .partition = partition});
    const Cursors added = Cursors(cursors_).subspan(begin);
    const auto has_no_main = [](const client::PartitionInfo& info) { return info.main == 0; };
    // If there is nothing else to read, the lookup waits for --timeout.
    const auto infos = std::span(topic->partitions).subspan(first, added.size());
    if (sources_.size() > 1 || !std::ranges::all_of(infos, has_no_main))
      mark_offline(source, *topic, has_no_main);
    const bool only_one = sources_.size() == 1 && first == last;
    for (Cursor& cursor : added) {
      if (cursor.offline) continue;
      if (Status located = locate(cursor, first_message(), only_one); !located) return located;
    }
    return {};
  }

  client::Start first_message() const {
    return command_.since ? client::Start::time(*command_.since) : client::Start::earliest();
  }

  Status locate(Cursor& cursor, client::Start start, bool only_one) {
    const auto found = admin_.lookup_readable(cursor.source->topic, cursor.partition, start,
                                              cursor.blocking_producer);
    if (!found) return skip_if_offline(cursor, found.error());
    cursor.next = found->offset;
    cursor.end = found->committed_offset;
    if (command_.until) {
      if (Status ended = end_at_until(cursor); !ended || cursor.offline) return ended;
    }
    if (cursor.end < found->committed_offset) cursor.blocking_producer = 0;
    cursor.located = true;
    if (!command_.offset) return {};
    any_in_range_ |= *command_.offset <= found->committed_offset;
    return place(cursor, *found, only_one);
  }

  // ---- Offline partitions ----

  static bool is_unavailable(const client::PartitionInfo& info) { return !info.note.empty(); }

  Result<client::TopicInfo> describe_after_failover(const Source& source) {
    const auto is_awaited = [this](const client::PartitionInfo& info) {
      return is_unavailable(info) && command_.partition.value_or(info.partition) == info.partition;
    };
    while (true) {
      auto topic = admin_.describe_topic(source.topic);
      if (!topic || std::ranges::none_of(topic->partitions, is_awaited)) return topic;
      if (failover_deadline_ms_ == 0)
        failover_deadline_ms_ = now_ms() + std::min(kFailoverWaitMs, timeout_ms_);
      if (now_ms() >= failover_deadline_ms_) return topic;
      std::this_thread::sleep_for(kFailoverPoll);
    }
  }

  // Skips the partitions of `source` for which `is_offline` returns true, and reports them.
  void mark_offline(const Source& source, const client::TopicInfo& topic,
                    bool (*is_offline)(const client::PartitionInfo&)) {
    std::vector<std::uint32_t> partitions;
    for (Cursor& cursor : cursors_) {
      const bool complete = cursor.located && !following_ && cursor.next >= cursor.end;
      if (cursor.source != &source || cursor.offline || complete ||
          cursor.partition >= topic.partitions.size() ||
          !is_offline(topic.partitions[cursor.partition]))
        continue;
      cursor.offline = true;
      partitions.push_back(cursor.partition);
    }
    if (partitions.empty()) return;
    transfer_.clear();
    std::fprintf(stderr, "andyx-cli: skipping offline %s of '%s': %s\n",
                 partitions_text(partitions).c_str(), source.topic.c_str(),
                 topic.partitions[partitions.front()].note.c_str());
  }

  // Returns `error`, unless it is a timeout because the partition is offline. In that case, all
  // offline partitions of the topic are skipped, so that they do not time out one after another.
  Status skip_if_offline(const Cursor& cursor, const Error& error) {
    if (error.code != ErrorCode::kTimedOut || (sources_.size() == 1 && cursors_.size() == 1))
      return std::unexpected(error);
    const auto topic = admin_.describe_topic(cursor.source->topic);
    if (!topic || cursor.partition >= topic->partitions.size() ||
        !is_unavailable(topic->partitions[cursor.partition]))
      return std::unexpected(error);
    mark_offline(*cursor.source, *topic, is_unavailable);
    progress_ms_ = now_ms();
    return {};
  }

  // Continues to follow the partitions that have come back.
  Status resume_offline() {
    if (!incomplete()) return {};
    // No read has waited at the server in this round.
    if (std::ranges::all_of(cursors_, &Cursor::offline)) std::this_thread::sleep_for(kFailoverPoll);
    if (now_ms() < recheck_ms_) return {};
    const Source* described = nullptr;
    Result<client::TopicInfo> topic;
    for (Cursor& cursor : cursors_) {
      if (!cursor.offline) continue;
      if (std::exchange(described, cursor.source) != cursor.source)
        topic = admin_.describe_topic(cursor.source->topic);
      if (!topic) return std::unexpected(topic.error());
      if (cursor.partition >= topic->partitions.size() ||
          is_unavailable(topic->partitions[cursor.partition]))
        continue;
      cursor.offline = false;
      std::fprintf(stderr, "andyx-cli: partition %u of '%s' is online again\n", cursor.partition,
                   cursor.source->topic.c_str());
      if (cursor.located) continue;
      // The messages for --last have been printed, so only new ones follow.
      const client::Start start =
          command_.last ? client::Start::time(started_us_) : first_message();
      if (Status located = locate(cursor, start, false); !located) return located;
    }
    recheck_ms_ = now_ms() + kRecheckOfflineMs;
    return {};
  }

  // ---- Reading ----

  Status check_offset() const {
    if (!command_.offset || any_in_range_ || following_ || incomplete()) return {};
    std::string topics;
    for (const std::string& topic : command_.topics)
      topics += (topics.empty() ? "'" : ", '") + topic + "'";
    return fail(ErrorCode::kOffsetOutOfRange, "offset " + std::to_string(*command_.offset) +
                                                  " is past the end of every partition of " +
                                                  topics);
  }

  // --from offset:N is exact for one partition. For several, those that do not reach so far add
  // nothing yet, and those that begin later are read from their start.
  Status place(Cursor& cursor, const client::OffsetInfo& info, bool only_one) const {
    const Offset wanted = *command_.offset;
    const bool is_beyond_end = wanted > info.committed_offset && cursor.blocking_producer == 0;
    if (only_one && (wanted < info.start_offset || is_beyond_end)) {
      return fail(ErrorCode::kOffsetOutOfRange,
                  "offset " + std::to_string(wanted) + " of partition " +
                      std::to_string(cursor.partition) + " of '" + cursor.source->topic +
                      "' is out of range: the start offset is " +
                      std::to_string(info.start_offset) + " and the next offset is " +
                      std::to_string(info.committed_offset));
    }
    cursor.print_from = wanted;
    cursor.next = std::clamp(wanted, info.start_offset, info.committed_offset);
    return {};
  }

  // Looks through what may be among the last, then prints those in the order of their times.
  Status read_last(Cursors cursors, std::uint64_t count) {
    LastMessages last(cursors.size(), count);
    for (std::size_t i = 0; i < cursors.size(); ++i) {
      if (cursors[i].offline) continue;
      const auto places = find_last(cursors[i], i, count);
      if (!places) return std::unexpected(places.error());
      for (const LastMessages::Place& place : *places) last.add(place);
    }
    std::vector<client::MessageBatch> read_ahead(cursors.size());
    for (const LastMessages::Place& place : last.take()) {
      if (enough()) break;
      if (Status printed = print_at(cursors[place.cursor], read_ahead[place.cursor], place.offset);
          !printed)
        return printed;
    }
    for (Cursor& cursor : cursors) cursor.next = cursor.end;
    return {};
  }

  // Returns the last `count` messages of one partition. Compaction and transactions leave offsets
  // without a message, so it reads backward from the end in ranges of doubling size.
  Result<std::deque<LastMessages::Place>> find_last(const Cursor& cursor, std::size_t index,
                                                    std::uint64_t count) {
    std::deque<LastMessages::Place> places;
    Offset end = cursor.end;
    std::uint64_t offsets =
        filter_.matches_everything() ? count : std::max(count, kMinFilteredOffsets);
    for (; end > cursor.next && places.size() < count && !cursor.offline; offsets *= 2) {
      Cursor look = cursor;
      look.searched_from = end;
      const Offset begin = look.next = std::max(cursor.next, end - std::min(end, offsets));
      std::deque<LastMessages::Place> earlier;
      while (look.next < std::min(end, look.end) && !cursor.offline) {
        const Offset before = look.next;
        const Status read = read_some(look, kFollowWaitMs, [&](const client::Message& message) {
          if (message.offset >= end) return Status{};
          earlier.push_back(
              {.time_us = message.append_time_us, .cursor = index, .offset = message.offset});
          if (earlier.size() + places.size() > count) earlier.pop_front();
          return Status{};
        });
        if (!read) return std::unexpected(read.error());
        if (Status moves = check_progress(look.next != before); !moves)
          return std::unexpected(moves.error());
      }
      places.insert(places.begin(), earlier.begin(), earlier.end());
      end = begin;
    }
    return places;
  }

  // `ahead` holds what was read of the partition and not printed yet.
  Status print_at(Cursor& cursor, client::MessageBatch& ahead, Offset offset) {
    client::Message message;
    while (true) {
      while (ahead.next(message)) {
        if (message.offset == offset) {
          ANDYX_TRY(decoder_.decode(cursor.source->topic, message));
          return print(*cursor.source, message);
        }
        if (message.offset < offset) continue;
        // Compaction has removed it meanwhile, and this later message has to be read again.
        cursor.next = message.offset;
        ahead = {};
        return {};
      }
      if (!ahead.status()) return ahead.status();
      cursor.next = std::max(cursor.next, offset);
      auto read = admin_.read(cursor.source->topic, cursor.partition, cursor.next, kReadBytes);
      if (!read) return std::unexpected(read.error());
      if (read->next_offset == cursor.next) return {};  // gone since
      ahead = std::move(read->messages);
      cursor.next = read->next_offset;
    }
  }

  Status check_progress(bool moved) {
    if (moved) progress_ms_ = now_ms();
    if (now_ms() - progress_ms_ <= timeout_ms_) return {};
    return fail(ErrorCode::kTimedOut, "no message arrived for " + std::to_string(timeout_ms_) +
                                          " ms, although more are stored");
  }

  // One block; `take` gets each message that is wanted.
  template <typename Take>
  Status read_some(Cursor& cursor, std::uint32_t wait_ms, Take take) {
    if (cursor.offline || (!following_ && cursor.next >= cursor.end)) return {};
    auto read =
        admin_.read(cursor.source->topic, cursor.partition, cursor.next, kReadBytes, wait_ms);
    if (!read && read.error().go_on_at > cursor.next) return pass_damage(cursor, read.error());
    if (!read && read.error().code == ErrorCode::kOffsetOutOfRange)
      return follow_start(cursor, read.error());
    if (!read) return skip_if_offline(cursor, read.error());
    cursor.has_read = true;
    client::Message message;
    while (!enough() && read->messages.next(message)) {
      if (!following_ && message.offset >= cursor.end) break;
      ++read_messages_;
      read_bytes_ += message.payload.size();
      if (message.offset < cursor.print_from || !is_candidate(message)) continue;
      has_candidate_ = true;
      ANDYX_TRY(decoder_.decode(cursor.source->topic, message));
      const formats::DecodedMessage decoded = decoder_.results();
      if (!filter_.matches(message, {formats::decoded_json(decoded.payload)},
                           {formats::decoded_json(decoded.key)})) {
        const bool seen = cursor.searched_from && message.offset >= *cursor.searched_from;
        if (!seen && decoder_.failed()) ++undecoded_;
        continue;
      }
      if (Status taken = take(message); !taken) return taken;
    }
    if (!read->messages.status()) return read->messages.status();
    // Compaction may have removed the last messages since the end was looked up.
    if (read->next_offset == cursor.next) cursor.end = std::min(cursor.end, read->committed_offset);
    position_ += read->next_offset - cursor.next;
    cursor.next = read->next_offset;
    return show_progress();
  }

  // Moves to the partition's new start if retention or a purge has deleted messages between the
  // lookup and the first read. Returns `error` if that would leave a gap or pass over --from.
  Status follow_start(Cursor& cursor, const Error& error) {
    if (cursor.has_read || command_.offset) return std::unexpected(error);
    const auto start =
        admin_.lookup_offset(cursor.source->topic, cursor.partition, client::Start::earliest());
    if (!start) return skip_if_offline(cursor, start.error());
    if (start->offset <= cursor.next) return std::unexpected(error);
    transfer_.clear();
    print_note("partition " + std::to_string(cursor.partition) + " of '" + cursor.source->topic +
               "': the messages before offset " + std::to_string(start->offset) +
               " were deleted after this command started");
    position_ += start->offset - cursor.next;
    cursor.next = start->offset;
    return {};
  }

  Status show_progress() {
    // Matches must reach the terminal before the progress line is drawn below them.
    if (prints_to_terminal_) {
      if (Status flushed = output_.flush(); !flushed) return flushed;
    }
    double fraction = static_cast<double>(position_) / static_cast<double>(total_ + 1);
    if (command_.count)
      fraction =
          std::max(fraction, static_cast<double>(printed_) /
                                 static_cast<double>(std::max<std::uint64_t>(*command_.count, 1)));
    transfer_.update(read_messages_, read_bytes_, std::min(fraction, 1.0));
    return {};
  }

  // Goes on behind what cannot be read.
  Status pass_damage(Cursor& cursor, const Error& error) {
    if (Status flushed = output_.flush(); !flushed) return flushed;
    const Offset last = error.go_on_at - 1;
    if (last >= cursor.print_from) {
      damaged_ = true;
      transfer_.clear();
      const std::string of_topic =
          sources_.size() > 1 ? " of '" + cursor.source->topic + "'" : std::string();
      std::fprintf(stderr, "andyx-cli: partition %u%s: offsets %llu to %llu are missing: %s\n",
                   cursor.partition, of_topic.c_str(), static_cast<unsigned long long>(cursor.next),
                   static_cast<unsigned long long>(last), error.message.c_str());
    }
    position_ += error.go_on_at - cursor.next;
    cursor.next = error.go_on_at;
    return {};
  }

  // Checks the criteria that need no decoding.
  bool is_candidate(const client::Message& message) const {
    return (!command_.until || message.append_time_us < *command_.until) &&
           (!command_.key || message.key == *command_.key);
  }

  Status print(const Source& source, const client::Message& message) {
    if (prints_to_terminal_) transfer_.clear();
    if (!command_.decode && !has_suggested_decode_) suggest_decode();
    printer_.append(output_.buffer(), source.label, message, decoder_);
    ++printed_;
    return output_.written();
  }

  // Explains, once, why a match does not show the text that was searched.
  void suggest_decode() {
    const formats::DecodedMessage decoded = decoder_.results();
    if (!formats::decoded_json(decoded.payload) && !formats::decoded_json(decoded.key)) return;
    has_suggested_decode_ = true;
    transfer_.clear();
    print_note("messages with a schema are printed as they are stored; add --decode to see JSON");
  }

  bool enough() const {
    return output_.closed() || (command_.count && printed_ >= *command_.count);
  }

  bool finished(std::span<const Cursor> cursors) const {
    if (enough()) return true;
    return !following_ && std::ranges::all_of(cursors, [](const Cursor& cursor) {
      return cursor.offline || cursor.next >= cursor.end;
    });
  }

  client::Admin admin_;
  std::uint64_t timeout_ms_;
  const Read& command_;
  const MessagePrinter printer_;
  MessageDecoder decoder_;
  std::uint64_t undecoded_ = 0;
  tools::Output output_;
  tools::MessageFilter filter_;
  bool following_;  // --follow, until --until has passed
  const bool prints_to_terminal_ = isatty(STDOUT_FILENO) == 1;
  TransferProgress transfer_;
  std::vector<Source> sources_;
  std::vector<Cursor> cursors_;  // in the order of their topics
  bool any_in_range_ = false;    // the offset of --from lies in one of them
  std::uint64_t printed_ = 0;
  std::uint64_t position_ = 0;  // how far all cursors have moved
  std::uint64_t total_ = 0;     // how far they have to move
  std::uint64_t read_messages_ = 0, read_bytes_ = 0;
  std::uint64_t progress_ms_ = 0;
  const TimeUs started_us_ = tools::cluster_time_us();
  std::uint64_t failover_deadline_ms_ = 0;  // 0: no partition has been waited for yet
  std::uint64_t recheck_ms_ = 0;
  bool idle_ = false;
  bool damaged_ = false;
  bool has_suggested_decode_ = false;
  bool has_candidate_ = false;
};

}  // namespace

Outcome run_command(Session& session, const Read& command) {
  if (command.since && command.until && *command.since >= *command.until) {
    return fail(ErrorCode::kBadArgument, "the time range is empty: --until is not after the start",
                "Specify a later time for --until, which is not included in the range.");
  }
  tools::FilterOptions criteria = command.filter;
  criteria.key = command.key;
  auto filter = tools::MessageFilter::create(std::move(criteria));
  if (!filter) return std::unexpected(filter.error());
  Reading reading(session, command, std::move(*filter));
  if (Status done = reading.run(); !done) return std::unexpected(done.error());
  note_open_transactions(session, reading.blocked_partitions());
  if (reading.damaged()) return tools::kRefused;
  return reading.incomplete() ? tools::kTimedOut : tools::kDone;
}

}  // namespace andyx::cli
