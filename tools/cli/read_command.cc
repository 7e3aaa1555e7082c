#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <span>

#include "protocol/net/loop.h"
#include "tools/cli/last_messages.h"
#include "tools/cli/message_printer.h"
#include "tools/cli/session.h"
#include "tools/cli/topic_pattern.h"
#include "tools/common/output.h"

namespace andyx::cli {
namespace {

constexpr std::uint32_t kReadBytes = 1'048'576;
constexpr std::uint32_t kFollowWaitMs = 100;  // of one round over all partitions
constexpr std::uint32_t kMinWaitMs = 5;

struct Source {
  std::string topic;
  std::string label;  // of its messages
};

// Where reading stands in one partition.
struct Cursor {
  const Source* source = nullptr;
  std::uint32_t partition = 0;
  Offset next = 0;
  Offset end = 0;         // committed when reading began
  Offset print_from = 0;  // --offset may lie beyond what there is yet
};

class Reading {
 public:
  Reading(Session& session, const Read& command)
      : admin_(session.client.admin()),
        timeout_ms_(session.options.timeout_ms),
        command_(command),
        printer_(session, command, are_several(command.topics)),
        output_(STDOUT_FILENO) {}

  // Messages that are damaged on the disk are missing in what was printed.
  bool damaged() const { return damaged_; }

  // Prints what was read before an error, too.
  Status run() {
    const Status read = read_all();
    const Status flushed = output_.flush();
    return read ? flushed : read;
  }

 private:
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
    std::size_t begin = 0;
    for (const std::size_t end : ends) {
      const Cursors of_topic = Cursors(cursors_).subspan(begin, end - begin);
      begin = end;
      progress_ms_ = now_ms();
      if (command_.last) {
        if (Status last = read_last(of_topic, *command_.last); !last) return last;
      }
      if (command_.follow) continue;
      if (Status read = read_on(of_topic); !read) return read;
    }
    return command_.follow ? read_on(cursors_) : Status{};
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
      if (Status moves = check_progress(!idle_ || command_.follow); !moves) return moves;
    }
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
    const auto topic = admin_.describe_topic(source.topic);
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
    const client::Start start =
        command_.since ? client::Start::time(*command_.since) : client::Start::earliest();
    for (std::uint32_t partition = first; partition <= last; ++partition) {
      const auto found = admin_.lookup_offset(source.topic, partition, start);
      if (!found) return std::unexpected(found.error());
      Cursor cursor{&source, partition, found->offset, found->committed_offset, 0};
      if (command_.offset) {
        const bool only_one = sources_.size() == 1 && first == last;
        if (Status placed = place(cursor, *found, only_one); !placed) return placed;
        any_in_range_ |= *command_.offset <= found->committed_offset;
      }
      cursors_.push_back(cursor);
    }
    return {};
  }

  Status check_offset() const {
    if (!command_.offset || any_in_range_ || command_.follow) return {};
    std::string topics;
    for (const std::string& topic : command_.topics)
      topics += (topics.empty() ? "'" : ", '") + topic + "'";
    return fail(ErrorCode::kOffsetOutOfRange, "offset " + std::to_string(*command_.offset) +
                                                  " is past the end of every partition of " +
                                                  topics);
  }

  // --offset: exact for one partition. For several, those that do not reach so far add nothing yet,
  // and those that begin later are read from their start.
  Status place(Cursor& cursor, const client::OffsetInfo& info, bool only_one) const {
    const Offset wanted = *command_.offset;
    if (only_one && (wanted < info.start_offset || wanted > info.committed_offset)) {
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
      Cursor look = cursors[i];
      if (!command_.key) look.next = std::max(look.next, look.end - std::min(look.end, count));
      while (look.next < look.end) {
        const Offset before = look.next;
        const Status read = read_some(look, kFollowWaitMs, [&](const client::Message& message) {
          if (message.offset < look.end)
            last.add({.time_us = message.append_time_us, .cursor = i, .offset = message.offset});
          return Status{};
        });
        if (!read) return read;
        if (Status moves = check_progress(look.next != before); !moves) return moves;
      }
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

  // `ahead` holds what was read of the partition and not printed yet.
  Status print_at(Cursor& cursor, client::MessageBatch& ahead, Offset offset) {
    client::Message message;
    while (true) {
      while (ahead.next(message)) {
        if (message.offset == offset) return print(*cursor.source, message);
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
    if (!command_.follow && cursor.next >= cursor.end) return {};
    auto read =
        admin_.read(cursor.source->topic, cursor.partition, cursor.next, kReadBytes, wait_ms);
    if (!read && read.error().go_on_at > cursor.next) return pass_damage(cursor, read.error());
    if (!read) return std::unexpected(read.error());
    client::Message message;
    while (!enough() && read->messages.next(message)) {
      if (!command_.follow && message.offset >= cursor.end) break;
      if (message.offset < cursor.print_from || !wanted(message)) continue;
      if (Status taken = take(message); !taken) return taken;
    }
    if (!read->messages.status()) return read->messages.status();
    position_ += read->next_offset - cursor.next;
    cursor.next = read->next_offset;
    return {};
  }

  // Goes on behind what cannot be read.
  Status pass_damage(Cursor& cursor, const Error& error) {
    if (Status flushed = output_.flush(); !flushed) return flushed;
    const Offset last = error.go_on_at - 1;
    if (last >= cursor.print_from) {
      damaged_ = true;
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

  bool wanted(const client::Message& message) const {
    return !command_.key || message.key == *command_.key;
  }

  Status print(const Source& source, const client::Message& message) {
    printer_.append(output_.buffer(), source.label, message);
    ++printed_;
    return output_.written();
  }

  bool enough() const {
    return output_.closed() || (command_.count && printed_ >= *command_.count);
  }

  bool finished(std::span<const Cursor> cursors) const {
    if (enough()) return true;
    return !command_.follow && std::ranges::all_of(cursors, [](const Cursor& cursor) {
      return cursor.next >= cursor.end;
    });
  }

  client::Admin admin_;
  std::uint64_t timeout_ms_;
  const Read& command_;
  const MessagePrinter printer_;
  tools::Output output_;
  std::vector<Source> sources_;
  std::vector<Cursor> cursors_;  // in the order of their topics
  bool any_in_range_ = false;    // --offset lies in one of them
  std::uint64_t printed_ = 0;
  std::uint64_t position_ = 0;  // how far all cursors have moved
  std::uint64_t progress_ms_ = 0;
  bool idle_ = false;
  bool damaged_ = false;
};

}  // namespace

Outcome run_command(Session& session, const Read& command) {
  Reading reading(session, command);
  if (Status done = reading.run(); !done) return std::unexpected(done.error());
  return reading.damaged() ? tools::kRefused : tools::kDone;
}

}  // namespace andyx::cli
