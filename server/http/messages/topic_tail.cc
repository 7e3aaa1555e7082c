#include "server/http/messages/topic_tail.h"

#include "clients/text/message_text.h"
#include "server/broker/loop/core_loop.h"

namespace andyx::server::http {
namespace {

constexpr std::uint32_t kWaitMs = 10'000;
constexpr std::uint32_t kChunkBytes = 65'536;  // as stored, but at least one batch

TopicTail::Chunk chunk_of(std::uint32_t partition, Offset offset, Result<client::ReadResult>& read,
                          HttpMemory& memory) {
  TopicTail::Chunk chunk{.partition = partition, .next = offset, .messages = {}, .error = {}};
  if (!read) {
    chunk.error = read.error();
    return chunk;
  }
  MemoryCharge decompressed = memory.charge(MemoryKind::kDecompressed);
  chunk.memory = memory.charge(MemoryKind::kResponses);
  client::Message message;
  while (read->messages.next(message)) {
    decompressed.resize(read->messages.decompressed_bytes());
    std::string line;
    cli::append_message(line, cli::Print::kJson, message);
    chunk.memory.resize(chunk.memory.bytes() + line.size());
    chunk.messages.emplace_back(message.offset, std::move(line));
    chunk.next = message.offset + 1;
    if (chunk.memory.bytes() >= kMaxResponseBytes) return chunk;
  }
  if (!read->messages.status())
    chunk.error = read->messages.status().error();
  else
    chunk.next = read->next_offset;
  return chunk;
}

}  // namespace

void TopicTail::read(std::uint32_t partition, Offset offset, std::uint32_t wait_ms, Came came) {
  admin_.read(
      topic_, partition, offset, kChunkBytes, wait_ms,
      [weak = weak_from_this(), &workers = workers_, partition, offset,
       came = std::move(came)](Result<client::ReadResult> read) {
        workers.loop.net_loop().post(
            [weak, came, chunk = chunk_of(partition, offset, read, workers.memory)]() mutable {
              if (const auto self = weak.lock()) came(*self, std::move(chunk));
            });
      });
}

void TopicTail::ask(std::uint32_t partition, Offset offset, std::weak_ptr<Follower> follower) {
  const auto [found, first] = waiting_.try_emplace(partition);
  Waiting& waiting = found->second;
  if (first) {
    waiting = {.offset = offset, .followers = {std::move(follower)}, .late = {}};
    return read(partition, offset, kWaitMs,
                [](TopicTail& tail, Chunk chunk) { tail.ended(std::move(chunk)); });
  }
  if (waiting.offset == offset) return waiting.followers.push_back(std::move(follower));
  read(partition, offset, 0, [follower, offset](TopicTail& tail, const Chunk& chunk) {
    const auto now = tail.waiting_.find(chunk.partition);
    if (chunk.messages.empty() && !chunk.error && now != tail.waiting_.end())
      now->second.late.emplace_back(offset, follower);
    else if (const auto still = follower.lock())
      still->came(chunk);
  });
}

void TopicTail::ended(Chunk chunk) {
  const auto keep = shared_from_this();  // those who are told may have been the last ones
  const Waiting waiting = std::move(waiting_.extract(chunk.partition).mapped());
  for (const auto& follower : waiting.followers)
    if (const auto still = follower.lock()) still->came(chunk);
  for (const auto& [offset, follower] : waiting.late) ask(chunk.partition, offset, follower);
}

}  // namespace andyx::server::http
