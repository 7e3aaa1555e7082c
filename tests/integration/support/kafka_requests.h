// Example Kafka requests for the access matrix, and a client that sends one and reads its error
// code. They are written by hand, so they also check the server's generated code. Any thread.
#pragma once

#include <arpa/inet.h>
#include <sys/socket.h>

#include <concepts>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "server/api/action.h"
#include "storage/files/crc32c.h"
#include "tests/plain_socket.h"

namespace andyx::test::kafka_requests {

using I8 = std::int8_t;
using I16 = std::int16_t;
using I64 = std::int64_t;

inline void put(std::string& out, std::integral auto number) {
  for (std::size_t byte = sizeof number; byte-- > 0;)
    out += static_cast<char>(number >> (8 * byte));
}
inline void put(std::string& out, std::string_view text) {
  put(out, static_cast<I16>(text.size()));
  out += text;
}
// Encodes fields of a version that is not flexible. An `int` also serves as the length of an array.
inline std::string pack(const auto&... fields) {
  std::string out;
  (put(out, fields), ...);
  return out;
}
inline std::string with_size(const std::string& bytes) {
  return pack(static_cast<int>(bytes.size())) + bytes;
}

// Returns a record batch with one empty record.
inline std::string one_record() {
  const std::string checked = pack(I16{0}, 0, I64{1}, I64{1}, I64{-1}, I16{-1}, -1, 1, I8{12},
                                   I8{0}, I8{0}, I8{0}, I8{1}, I8{0}, I8{0});
  const std::uint32_t crc = files::extend_crc32c(0, checked.data(), checked.size());
  return pack(I64{0}) + with_size(pack(-1, I8{2}, crc) + checked);
}

struct Example {
  server::Action action;
  std::string_view name;
  I16 key = 0, version = 0;
  std::size_t error_at = 0;  // the position of the error code after the correlation id
  std::string body;
};

// They refer to the topic "placed" and the group "g" in the listener's namespace.
inline const std::vector<Example>& examples() {
  using enum server::Action;
  static const std::string partition = pack(1, "placed", 1, 0);
  static const std::string acl = pack(I8{2}, "x", I8{3}, "User:none", "*", I8{3}, I8{3});
  static const std::vector<Example> all{
      {kProduce, "Produce", 0, 3, 20,
       pack(I16{-1}, I16{1}, 60'000) + partition + with_size(one_record())},
      {kFetch, "Fetch", 1, 4, 24, pack(-1, 0, 0, 1'000, I8{0}) + partition + pack(I64{0}, 1'000)},
      {kOffsetList, "ListOffsets", 2, 1, 20, pack(-1) + partition + pack(I64{-1})},
      {kOffsetList, "OffsetForLeaderEpoch", 23, 2, 20, partition + pack(-1, 0)},
      {kProducerIdCreate, "InitProducerId", 22, 0, 4, pack(I16{-1}, 60'000)},
      {kProducerList, "DescribeProducers", 61, 0, 18,
       pack(I8{0}, I8{2}, I8{7}) + "placed" + pack(I8{2}, 0, I8{0}, I8{0})},
      {kTopicPurge, "DeleteRecords", 21, 0, 32, partition + pack(I64{0}, 60'000)},
      {kTopicDescribe, "Metadata", 3, 0, 27, pack(1, "placed")},
      {kTopicCreate, "CreateTopics", 19, 2, 16, pack(1, "placed", 1, I16{1}, 0, 0, 60'000, I8{0})},
      {kTopicAlter, "CreatePartitions", 37, 0, 16, pack(1, "placed", 1, -1, 60'000, I8{0})},
      {kTopicDelete, "DeleteTopics", 20, 1, 14, pack(1, "none", 60'000)},
      {kSettingsShow, "DescribeConfigs", 32, 1, 8, pack(1, I8{2}, "placed", -1, I8{0})},
      {kSettingsSet, "AlterConfigs", 33, 0, 8, pack(1, I8{2}, "placed", 0, I8{1})},
      {kSettingsSet, "IncrementalAlterConfigs", 44, 0, 8,
       pack(1, I8{2}, "placed", 1, "max.message.bytes", I8{0}, "1000000", I8{0})},
      {kGroupConsume, "JoinGroup", 11, 4, 4,
       pack("g", 10'000, 10'000, "none", "consumer", 1, "range", 0)},
      {kGroupConsume, "SyncGroup", 14, 0, 0, pack("g", 1, "none", 0)},
      {kGroupConsume, "Heartbeat", 12, 0, 0, pack("g", 1, "none")},
      {kGroupConsume, "LeaveGroup", 13, 0, 0, pack("g", "none")},
      {kGroupConsume, "OffsetCommit", 8, 2, 20,
       pack("g", -1, "", I64{-1}) + partition + pack(I64{0}, "")},
      {kGroupDescribe, "DescribeGroups", 15, 0, 4, pack(1, "g")},
      {kGroupDelete, "DeleteGroups", 42, 0, 14, pack(1, "none")},
      {kGroupDelete, "OffsetDelete", 47, 0, 0, pack("none") + partition},
      {kGroupList, "ListGroups", 16, 0, 0, ""},
      {kGroupConfigShow, "DescribeConfigs of a group", 32, 1, 8, pack(1, I8{32}, "g", -1, I8{0})},
      {kGroupConfigSet, "IncrementalAlterConfigs of a group", 44, 0, 8,
       pack(1, I8{32}, "g", 1, "share.auto.offset.reset", I8{0}, "earliest", I8{0})},
      {kTransactionWrite, "InitProducerId with a transactional id", 22, 0, 4, pack("t", 60'000)},
      {kTransactionWrite, "AddPartitionsToTxn", 24, 0, 24, pack("t", I64{1}, I16{0}) + partition},
      {kTransactionWrite, "EndTxn", 26, 0, 4, pack("t", I64{1}, I16{0}, I8{0})},
      {kTransactionDescribe, "DescribeTransactions", 65, 0, 6,
       pack(I8{0}, I8{2}, I8{2}) + "t" + pack(I8{0})},
      {kTransactionList, "ListTransactions", 66, 0, 5, pack(I8{0}, I8{1}, I8{1}, I8{0})},
      {kAclCreate, "CreateAcls", 30, 1, 8, pack(1) + acl},
      {kAclDelete, "DeleteAcls", 31, 1, 8, pack(1) + acl},
      {kAclList, "DescribeAcls", 29, 1, 4, acl},
      {kPartitionElect, "ElectLeaders", 43, 1, 4, pack(I8{0}) + partition + pack(60'000)},
      {kPartitionMove, "AlterPartitionReassignments", 45, 0, 5, pack(I8{0}, 60'000, I8{1}, I8{0})},
      {kUserList, "DescribeClientQuotas", 48, 0, 4, pack(0, I8{0})},
      {kUserList, "DescribeUserScramCredentials", 50, 0, 5, pack(I8{0}, I8{0}, I8{0})},
      {kTopicDescribe, "DescribeTopicPartitions", 75, 0, 6,
       pack(I8{0}, I8{2}, I8{7}) + "placed" + pack(I8{0}, 10, I8{-1}, I8{0})},
  };
  return all;
}

class Client {
 public:
  static constexpr int kClosed = -2;

  // If connecting fails, ask() reports a closed connection.
  explicit Client(std::uint16_t port) { static_cast<void>(socket_.connect(port)); }

  // Returns the error code at `error_at` of the response, or kClosed.
  int ask(I16 key, I16 version, const std::string& body, std::size_t error_at = 0) const {
    const std::string request = with_size(pack(key, version, 1, "matrix") + body);
    std::uint32_t size = 0;
    if (!socket_.send(request) ||
        ::recv(socket_.fd(), &size, sizeof size, MSG_WAITALL) != sizeof size)
      return kClosed;
    std::vector<std::uint8_t> response(ntohl(size));
    if (::recv(socket_.fd(), response.data(), response.size(), MSG_WAITALL) <= 0) return kClosed;
    return static_cast<I16>(response.at(4 + error_at) << 8 | response.at(5 + error_at));
  }

  bool sign_in(const std::string& name, const std::string& secret) const {
    return ask(17, 1, pack("PLAIN")) == 0 &&
           ask(36, 0, with_size('\0' + name + '\0' + secret)) == 0;
  }

 private:
  PlainSocket socket_;
};

}  // namespace andyx::test::kafka_requests
