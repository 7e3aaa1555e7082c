// How much of a list one answer takes: the client's verifier bounds the tables of a frame and its
// bytes.
#pragma once

#include <flatbuffers/flatbuffers.h>

#include "protocol/base/limits.h"

namespace andyx::server {

class ListPage {
 public:
  // With this many entries to choose from, more() is true whenever the list continues.
  static constexpr std::size_t kCandidates = limits::kMaxTablesOfList + 1;

  explicit ListPage(const flatbuffers::FlatBufferBuilder& builder) : builder_(builder) {}

  // Whether an entry of so many tables goes in, too; the first one always does. After false the
  // page is full: more() is true, and nothing is added.
  bool takes(std::size_t tables) {
    more_ = tables_ > 0 && (tables_ + tables > limits::kMaxTablesOfList ||
                            builder_.GetSize() > limits::kMaxBytesOfList);
    tables_ += tables;
    return !more_;
  }
  bool more() const { return more_; }

 private:
  const flatbuffers::FlatBufferBuilder& builder_;
  std::size_t tables_ = 0;
  bool more_ = false;
};

}  // namespace andyx::server
