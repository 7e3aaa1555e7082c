// The backlog of keys that wait for a retry or are busy, kept as offset ranges: a part of KeyOrder.
// Pure; one thread.
//
// The ranges do not record which message has which key, so a backlog of any length costs one entry
// per key and one per run of adjacent messages. When a key stops waiting, it is released: one sweep
// reads the ranges again in offset order and restores the messages of all released keys.
//
// Nothing here is durable. After a restart, delivery starts at the ack floor and defers the same
// messages again.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <utility>

#include "protocol/base/ids.h"
#include "server/core/base/flat_map.h"
#include "server/core/base/range_map.h"

namespace andyx::server {

class DeferredKeys {
 public:
  const RangeMap<Nothing>& ranges() const { return ranges_; }
  bool contains(std::uint32_t key) const { return keys_.find(key) != nullptr; }
  bool released(std::uint32_t key) const;
  // Returns true if a deferred message of `key` may come before `offset`.
  bool precedes(std::uint32_t key, Offset offset) const;

  // Defers a message. A key that had no deferred messages starts as waiting.
  void add(Offset offset, std::uint32_t key);
  // Releases a deferred key, or makes it wait again.
  void set_released(std::uint32_t key, bool released);
  // Removes messages that were acknowledged, deleted or lost.
  void drop(Offset first, Offset last) { ranges_.cut(first, last); }

  // Returns the offset that the sweep reads next, or nothing if no key is released.
  std::optional<Offset> next() const;
  // Moves the sweep past next(), whose key is `key`. Returns true if that key is released; the
  // message is then no longer deferred.
  bool advance(std::uint32_t key);
  // Removes and returns a released key that has no deferred messages left, if there is one.
  std::optional<std::uint32_t> pop_finished();

 private:
  struct Key {
    Offset first = 0, last = 0;  // its deferred messages lie within these bounds
    bool released = false;
  };

  RangeMap<Nothing> ranges_;
  FlatMap<std::uint32_t, Key> keys_;
  std::set<std::pair<Offset, std::uint32_t>> released_;  // ordered by Key::last
  // Each released key is in one of these. The sweep skips the offsets that concern none of them, so
  // a key that is released early does not make the others start again.
  std::set<std::uint32_t> reading_;                   // the sweep has passed their Key::first
  std::set<std::pair<Offset, std::uint32_t>> ahead_;  // ordered by Key::first
  Offset sweep_ = 0;  // no released key has a deferred message below it
};

}  // namespace andyx::server
