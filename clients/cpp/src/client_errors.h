// Errors that several parts of the client report. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "protocol/base/error.h"

namespace andyx::client {

// Returns "1 message" or "2 messages".
inline std::string count_of(std::uint64_t count, std::string_view noun) {
  return std::to_string(count) + ' ' + std::string(noun) + (count == 1 ? "" : "s");
}

// `object` is "client", "producer" or "consumer".
inline Error closed_error(const std::string& object) {
  return fail(ErrorCode::kShuttingDown, "the " + object + " is closed",
              "Create a new " + object + " if you still need one.")
      .error();
}

inline std::unexpected<Error> blocking_call_in_callback() {
  return fail(ErrorCode::kBadArgument,
              "a blocking function was called from a callback on the client's I/O thread",
              "Hand the work to another thread, and make the call there.");
}

// `range` completes "must be", as in "at least 1".
inline std::unexpected<Error> option_out_of_range(const std::string& option, std::uint64_t value,
                                                  const std::string& range) {
  return fail(ErrorCode::kBadArgument,
              option + " is " + std::to_string(value) + ", but it must be " + range,
              "Change " + option + ", or keep its default.");
}

inline std::unexpected<Error> no_such_partition(const std::string& topic, std::uint32_t partition,
                                                std::size_t partitions) {
  return fail(ErrorCode::kUnknownPartition,
              "topic " + topic + " has no partition " + std::to_string(partition) + ": it has " +
                  count_of(partitions, "partition") + ", numbered from 0",
              "Use a partition that exists, or add partitions to the topic.");
}

inline std::unexpected<Error> missing_from_delivery(std::uint32_t partition, std::uint64_t offset) {
  return fail(ErrorCode::kBadBatch, "partition " + std::to_string(partition) + ": offset " +
                                        std::to_string(offset) +
                                        " is missing from the batches that the server delivered");
}

// Reports a response that violates the protocol. `fault` completes "the server's response".
inline std::unexpected<Error> invalid_response(const std::string& fault) {
  return fail(ErrorCode::kInternal, "the server's response " + fault,
              "Check that the address belongs to an Andy X server. If it does, report this as a "
              "bug, with the versions of the client and the server.");
}

inline std::unexpected<Error> unexpected_response(const std::string& request) {
  return invalid_response("to " + request + " has an unexpected type");
}

}  // namespace andyx::client
