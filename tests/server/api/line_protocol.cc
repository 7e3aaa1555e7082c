#include "tests/server/api/line_protocol.h"

#include <array>
#include <sstream>
#include <string>
#include <utility>

#include "protocol/batch/batch_builder.h"
#include "protocol/batch/batch_reader.h"
#include "server/api/append.h"
#include "server/api/consume.h"
#include "server/api/listening_door.h"
#include "server/api/read.h"
#include "server/broker/assembly/broker_loop.h"
#include "server/broker/session/session.h"

namespace andyx::server::test {
namespace {

std::string error_line(const Error& error) {
  return "ERROR " + std::string(error.name()) + " " + error.message + "\n";
}
Offset number_in(const std::string& text) { return std::strtoull(text.c_str(), nullptr, 10); }

// The messages of these batches from `first` to `last`.
std::string message_lines(const std::vector<SharedBytes>& batches, Offset first, Offset last) {
  std::string lines;
  std::vector<ByteSpan> views;
  for (const SharedBytes& run : batches)
    std::ranges::copy(batch::split_batches(run.span()).value(), std::back_inserter(views));
  for (const ByteSpan bytes : views) {
    const auto reader = batch::BatchReader::open(bytes);
    batch::Record record;
    for (std::uint32_t i = 0; reader && i < reader->count(); ++i) {
      const Offset offset = reader->header().base_offset + i;
      if (offset < first || offset > last || !reader->read(i, record)) continue;
      lines += "MESSAGE " + std::to_string(offset) + " " + std::string(record.payload) + "\n";
    }
  }
  return lines;
}

class LineConnection;
class LineDoor final : public ListeningDoor<LineConnection> {
 public:
  using ListeningDoor::ListeningDoor;

 private:
  std::unique_ptr<LineConnection> make(std::uint64_t id,
                                       std::unique_ptr<net::Connection> connection) override;
};

// What reaches the connection from any loop.
class LineEvents final : public SessionEvents {
 public:
  LineEvents(LineDoor& door, std::uint64_t connection) : door_(door), connection_(connection) {}

  void say(std::string line) const;
  void deliver(std::uint32_t, Outgoing messages) override {
    for (const auto& range : messages.ranges)
      say(message_lines(messages.batches, range.first(), range.last()));
  }
  void withdrawn(std::uint32_t, Withdrawal /*why*/,
                 std::span<const protocol::OffsetRange>) override {}
  void stream_ended(std::uint32_t, const Error& reason) override { say(error_line(reason)); }
  void assigned(SubscriptionId, std::uint64_t, std::span<const PartitionGrant>) override {}
  void detached(SubscriptionId, std::uint64_t, const Error& reason) override {
    say(error_line(reason));
  }
  void end(const Error& reason) override { say(error_line(reason)); }

 private:
  LineDoor& door_;
  const std::uint64_t connection_;
};

class LineConnection final : public net::ConnectionHandler {
 public:
  LineConnection(LineDoor& door, std::uint64_t id, std::unique_ptr<net::Connection> connection)
      : door_(door),
        connection_(std::move(connection)),
        events_(std::make_shared<LineEvents>(door, id)),
        session_(broker_of(door.loop()).loop_sessions(), id, connection_->peer(), events_) {
    connection_->set_handler(this);
  }

  Session& session() { return session_; }
  void close(const Error& why) { connection_->close(1'000, why); }
  void close_with_error(const Error& why) {
    write(error_line(why));
    close(why);
  }
  void write(const std::string& line) {
    connection_->send({.head = SharedBytes::copy_of(
                           {reinterpret_cast<const std::uint8_t*>(line.data()), line.size()}),
                       .body = {},
                       .tail = {}});
  }

  std::span<std::uint8_t> receive_buffer(net::Connection&) override { return room_; }
  void on_received(net::Connection&, std::size_t n) override {
    door_.greeted(session_.id());
    unread_.append(reinterpret_cast<const char*>(room_.data()), n);
    for (std::size_t end; (end = unread_.find('\n')) != std::string::npos;) {
      std::istringstream line(unread_.substr(0, end));
      unread_.erase(0, end + 1);
      run(line);
    }
  }
  void on_resumed(net::Connection&) override {}
  void on_writable(net::Connection&) override { session_.wake_streams(); }
  void on_closed(net::Connection&, const Error&) override { door_.remove(session_.id()); }

 private:
  void run(std::istringstream& line) {
    std::string command, argument, rest;
    line >> command >> argument >> std::ws;
    std::getline(line, rest);
    if (command == "PING") return events_->say("PONG\n");
    if (command == "AUTH") return log_in(argument, rest);
    if (command == "ACK") return acknowledge(number_in(argument));
    if (command == "APPEND") return store(argument, rest);
    if (command == "READ") return read_from(argument, number_in(rest));
    if (command == "ATTACH") return attach(argument, rest);
    events_->say("ERROR unknown command " + command + "\n");
  }

  // Returns the token that an operation requires, or tells the client why there is none. A frontend
  // that can make its client wait would ask is_throttled() first.
  template <Action action>
  Result<Admitted<action>> admit_or_reject(Resource resource = {}) {
    auto admitted = admit<action>(session_, std::move(resource));
    if (!admitted) events_->say(error_line(admitted.error()));
    return admitted;
  }

  // Returns 0 for an unknown topic, which the operation then reports.
  TopicId id_of(const std::string& name) const {
    const auto topic = session_.image().topic_named(name);
    return topic ? (*topic)->id : 0;
  }

  void log_in(const std::string& mechanism, const std::string& data) {
    authenticate(session_, mechanism == "-" ? "" : mechanism, data,
                 [events = events_](const Result<Authentication::Answer>& step) {
                   events->say(step ? "AUTH " + step->data + "\n" : error_line(step.error()));
                 });
  }

  void store(const std::string& topic, const std::string& text) {
    batch::BatchBuilder builder;
    if (auto added = builder.add({.payload = text}); !added)
      return events_->say(error_line(added.error()));
    const SharedBytes batch = builder.build({});
    auto admitted =
        admit_or_reject<Action::kProduce>({.topic = id_of(topic), .bytes = batch.size()});
    if (!admitted) return;
    append(std::move(*admitted), {.header = *batch::read_header(batch.span()), .batch = batch},
           [events = events_](const AppendAnswer& stored) {
             events->say(stored ? "STORED " + std::to_string(stored->base_offset) + "\n"
                                : error_line(stored.error().error));
           });
  }

  void read_from(const std::string& topic, Offset offset) {
    auto admitted = admit_or_reject<Action::kRead>({.topic = id_of(topic)});
    if (!admitted) return;
    read(std::move(*admitted), {.offset = offset, .max_bytes = limits::kMiB},
         [events = events_, offset](const Result<BatchesRead>& found) {
           events->say(found ? message_lines(found->batches.split(), offset, kNoOffset) + "END\n"
                             : error_line(found.error()));
         });
  }

  void attach(const std::string& topic, const std::string& subscription) {
    auto admitted = admit_or_reject<Action::kSubscribe>({.path = topic, .name = subscription});
    if (!admitted) return;
    attach_consumer(std::move(*admitted), {.create = true},
                    [this, events = events_](const Result<ConsumerAttached>& consumer) {
                      if (!consumer) return events->say(error_line(consumer.error()));
                      open(*consumer);  // from here on this loop, and while this is there
                    });
  }

  void open(const ConsumerAttached& consumer) {
    auto admitted = admit_or_reject<Action::kStreamOpen>(
        {.topic = consumer.topic, .id = consumer.subscription});
    if (!admitted) return;
    open_stream(std::move(*admitted),
                {.stream = 1,
                 .options = {.attach_epoch = consumer.grants.front().epoch,
                             .credit_bytes = limits::kMiB,
                             .credit_messages = 100}},
                [events = events_](const Result<StreamOpened>& opened) {
                  events->say(opened ? "ATTACHED\n" : error_line(opened.error()));
                });
  }

  void acknowledge(Offset offset) {
    auto admitted = admit_or_reject<Action::kAnswer>();
    if (!admitted) return;
    answer_messages(std::move(*admitted), {.stream = 1, .ranges = {{offset, offset}}},
                    [events = events_](const Status& done) {
                      events->say(done ? "DONE\n" : error_line(done.error()));
                    });
  }

  LineDoor& door_;
  std::unique_ptr<net::Connection> connection_;
  const std::shared_ptr<LineEvents> events_;
  Session session_;
  std::array<std::uint8_t, 4096> room_;
  std::string unread_;
};

void LineEvents::say(std::string line) const {
  door_.loop().run_or_post([&door = door_, id = connection_, line = std::move(line)] {
    if (auto* connection = door.find(id)) connection->write(line);
  });
}

std::unique_ptr<LineConnection> LineDoor::make(std::uint64_t id,
                                               std::unique_ptr<net::Connection> connection) {
  return std::make_unique<LineConnection>(*this, id, std::move(connection));
}

}  // namespace

std::unique_ptr<Door> open_line_door(CoreLoop& loop, const net::Address& address) {
  auto door = std::make_unique<LineDoor>(loop);
  return door->listen(address) ? std::move(door) : nullptr;
}

}  // namespace andyx::server::test
