#include "server/http/messages/live_messages.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>
#include <vector>

#include "clients/text/show_text.h"
#include "server/broker/loop/core_loop.h"
#include "server/http/messages/topic_tail.h"

namespace andyx::server::http {
namespace {

constexpr int kSecondsBetweenSigns = 15;
constexpr std::size_t kFewPartitions = 16;

class LiveMessages final : public LiveBody,
                           public TopicTail::Follower,
                           public std::enable_shared_from_this<LiveMessages> {
 public:
  LiveMessages(std::shared_ptr<Caller> caller, std::shared_ptr<TopicTail> tail, Positions positions)
      : caller_(std::move(caller)),
        tail_(std::move(tail)),
        positions_(std::move(positions)),
        rests_(positions_.next.size(), true) {}

  void begin(Out& out) override {
    out_ = &out;
    // An event without data only sets the client's Last-Event-ID. Without it, a client that
    // reconnects before the first message would evaluate `from` again and could skip messages.
    takes_ = out.write("id: " + positions_.text() + "\n\n");
    ask_all();
  }
  void writable() override {
    takes_ = true;
    ask_all();
  }
  void every_second() override {
    if (++seconds_ % kSecondsBetweenSigns == 0 && takes_) takes_ = out_->write(":\n\n");
    const Image& image = caller_->workers().loop.image();
    const auto topic = image.topic_named(tail_->topic());
    // A new quota would throttle the other tenants of this client. The client reconnects.
    if (topic && !caller_->of_tenant() && tenant_has_quotas(image, (*topic)->name.tenant))
      return out_->end();
    if (topic && !positions_.only) {  // it may have grown
      positions_.next.resize(std::max(positions_.next.size(), (*topic)->partitions().size()), 0);
      rests_.resize(positions_.next.size(), true);
    }
    ask_all();
  }

  void came(const TopicTail::Chunk& chunk) override {
    const std::size_t index = chunk.partition - positions_.first;
    rests_[index] = true;
    if (!takes_ || tail_->memory().limits_responses())
      return;  // asked for again when there is room
    std::string text;
    for (const auto& [offset, line] : chunk.messages) {
      positions_.next[index] = offset + 1;
      // A client that lost the connection between two ids gets what came between them again.
      if (positions_.next.size() <= kFewPartitions || offset == chunk.messages.back().first)
        text.append("id: ").append(positions_.text()).append("\n");
      text.append("data: ").append(line).append("\n");
    }
    if (!text.empty()) takes_ = out_->write(text);
    if (!chunk.error) {
      positions_.next[index] = chunk.next;
      return ask(index);
    }
    if (chunk.error->code == ErrorCode::kOffsetOutOfRange) return pass_over(index, *chunk.error);
    if (chunk.error->retriable()) return;  // once more with the next second
    tell(*chunk.error);
    if (chunk.error->go_on_at <= positions_.next[index]) return out_->end();
    positions_.next[index] = chunk.error->go_on_at;  // behind what is damaged for good
    ask(index);
  }

 private:
  void tell(const Error& error) {
    const std::string line = cli::json_line(*problem(error).problem_fields);
    takes_ = out_->write("event: error\ndata: " + line + "\n");
  }

  // What retention or a purge has removed.
  void pass_over(std::size_t index, const Error& error) {
    rests_[index] = false;
    Workers& workers = caller_->workers();
    const auto partition = positions_.first + static_cast<std::uint32_t>(index);
    caller_->submit([weak = weak_from_this(), &loop = workers.loop, admin = caller_->admin(),
                     topic = tail_->topic(), partition, index, error]() mutable {
      const auto start = admin.lookup_offset(topic, partition, client::Start::earliest());
      loop.net_loop().post([weak, start, index, error] {
        const auto self = weak.lock();
        if (!self) return;
        if (start && start->offset <= self->positions_.next[index]) {
          self->tell(error);
          return self->out_->end();
        }
        if (start) self->positions_.next[index] = start->offset;
        self->rests_[index] = true;  // and is asked with the next second
      });
    });
  }

  void ask(std::size_t index) {
    if (!takes_ || !rests_[index] || tail_->memory().limits_responses()) return;
    rests_[index] = false;
    tail_->ask(positions_.first + static_cast<std::uint32_t>(index), positions_.next[index],
               weak_from_this());
  }
  void ask_all() {
    for (std::size_t i = 0; i < rests_.size(); ++i) ask(i);
  }

  const std::shared_ptr<Caller> caller_;  // stays, as long as this does
  const std::shared_ptr<TopicTail> tail_;
  Positions positions_;
  std::vector<bool> rests_;  // by partition: nobody has been asked
  Out* out_ = nullptr;
  bool takes_ = true;
  int seconds_ = 0;
};

}  // namespace

Result<std::shared_ptr<LiveBody>> follow_messages(const std::shared_ptr<Caller>& caller,
                                                  const std::string& topic, Positions positions) {
  auto tail = caller->tail(topic, positions.next.size());
  if (!tail) return std::unexpected(tail.error());
  return std::make_shared<LiveMessages>(caller, std::move(*tail), std::move(positions));
}

}  // namespace andyx::server::http
