// Serves the native requests that read a partition by offset. A client gets only committed
// messages: never a gap, and never a lost batch. A read waits for new messages, and a moment for
// corrupt ones that another replica may have.
//
// A client learns where to continue only from the messages that it gets. It would therefore never
// reach an end that is preceded by a marker or a gap, so it is told that the partition ends after
// its last message.
//
// Thread: the partition's loop. Owned by PartitionReader.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <vector>

#include "protocol/base/error.h"
#include "protocol/batch/runs.h"
#include "server/broker/log/read_request.h"
#include "server/core/partition/traffic_meter.h"

namespace andyx::server {

class CoreLoop;
class PartitionLog;
class PartitionReader;

class ClientReads {
 public:
  ClientReads(CoreLoop& loop, const PartitionLog& partition, PartitionReader& reader,
              TrafficMeter& traffic)
      : loop_(loop), partition_(partition), reader_(reader), traffic_(traffic) {}

  struct Request {
    Offset offset = 0;
    std::size_t max_bytes = 0;
    std::uint64_t deadline_ms = 0;  // long poll until then; 0: answer at once
    MainEpoch epoch = 0;            // as the client knows it; 0: any
    bool browsing = false;
  };
  void read(const Request& request, Done<BatchesRead> done);
  // Finds the offset after the last message below the stable offset, or the start of the log if
  // there is none. Calls `found` on this loop, possibly immediately.
  void find_visible_end(std::move_only_function<void(Offset)> found);

  void expire(std::uint64_t now_ms);
  // Continues the long polls that the stable offset has passed.
  void stable_offset_moved();
  // Fails every long poll, and forgets what is known about the log.
  void close(const Error& reason);

 private:
  struct Reading {
    Request request;
    Done<BatchesRead> done;
    Offset next = 0;                  // there is no message from the request's offset up to here
    std::uint64_t heal_until_ms = 0;  // of what is damaged; 0: not read yet
  };
  // Searches backward for the last message, by reading forward through ever larger ranges.
  struct EndSearch {
    std::move_only_function<void(Offset)> found;
    Offset stable = 0;
    Offset from = 0, next = 0, to = 0;  // the current range; there is no message from `to` on
    Offset visible_end = 0;             // within that range; 0: none so far
    bool has_used_index = false;
  };

  void proceed(Reading reading);
  void wait_for_messages(Reading reading);
  void read_failed(Reading reading, Error error);
  void respond(Reading reading, const batch::Runs& pieces);
  Error lost_error(Offset from, Offset to) const;
  void count_sent(const batch::Runs& batches);
  void give(batch::Runs batches, Offset end, Done<BatchesRead> done);
  template <typename Over>
  std::vector<Reading> take_parked(Over over);

  void search_end(EndSearch search);
  void search_index(EndSearch search);
  static void note_pieces(EndSearch& search, const batch::Runs& pieces);

  Offset skip_empty(Offset offset) const;
  void note_empty(Offset from, Offset to);

  CoreLoop& loop_;
  const PartitionLog& partition_;
  PartitionReader& reader_;
  TrafficMeter& traffic_;
  std::vector<Reading> parked_;  // long polls
  // The latest range that was found to have no messages. Without it, a client that polls at the end
  // would read an aborted transaction again with each request.
  Offset empty_from_ = 0, empty_to_ = 0;
};

}  // namespace andyx::server
