#include <atomic>
#include <thread>

#include "andyx/client.h"
#include "protocol/frame/oldest_release.h"
#include "tests/clients/cluster_setup.h"
#include "tests/clients/fake_server.h"

namespace andyx::client {
namespace {

using protocol::Body;
using test::FakeServer;

ClientOptions to(std::initializer_list<std::string> servers) {
  return {.servers = servers, .backoff_min_ms = 1, .backoff_max_ms = 20};
}

}  // namespace

TEST_CASE("nobody listens: unreachable, after the connect timeout") {
  auto options = to({nobody()});
  options.connect_timeout_ms = 100;
  const auto client = Client::connect(options);
  REQUIRE_FALSE(client.has_value());
  CHECK(client.error().code == ErrorCode::kUnreachable);
}

TEST_CASE("the first server that answers is used") {
  FakeServer server;
  const auto client = Client::connect(to({nobody(), nobody(), server.address()}));
  CHECK(client.has_value());
}

TEST_CASE("an address that is none is refused at once") {
  CHECK(Client::connect(to({"nonsense"})).error().code == ErrorCode::kBadArgument);
  CHECK(Client::connect(to({})).error().code == ErrorCode::kBadArgument);
}

TEST_CASE("a server that refuses hello for good ends the connecting at once, with its reason") {
  FakeServer server;
  server.intercept([](FakeServer::Session& session, const protocol::Frame& frame) {
    session.error(frame.correlation_id(), ErrorCode::kWrongCluster, "this is another cluster");
    return true;
  });
  const auto client = Client::connect(to({server.address()}));
  REQUIRE_FALSE(client.has_value());
  CHECK(client.error().code == ErrorCode::kWrongCluster);
  CHECK(client.error().message == "this is another cluster");
}

TEST_CASE("each reason for a failed connection has its own remedy") {
  FakeServer server;
  auto options = to({server.address()});
  const auto respond_with = [&](std::string_view text) {
    server.intercept([text](FakeServer::Session& session, const protocol::Frame&) {
      session.connection->send(
          {.head = SharedBytes::copy_of(
               {reinterpret_cast<const std::uint8_t*>(text.data()), text.size()})});
      return true;
    });
  };
  auto code = ErrorCode::kBadFrame;
  std::string hint;
  SUBCASE("a URL") {
    options.servers = {"http://" + server.address()};
    code = ErrorCode::kBadArgument;
    hint = "'http://'";
  }
  SUBCASE("the HTTP port") {
    respond_with("HTTP/1.1 400 Bad Request\r\n\r\n");
    hint = "HTTP port";
  }
  SUBCASE("another service") {
    respond_with("SSH-2.0-example\r\n");
    hint = "6540";
  }
  SUBCASE("a full server") {
    server.intercept([](FakeServer::Session& session, const protocol::Frame&) {
      session.error(0, ErrorCode::kTooManyConnections);
      return true;
    });
    options.servers.push_back(nobody());
    options.connect_timeout_ms = 1'000;
    code = ErrorCode::kUnreachable;
    hint = "max-connections";
  }
  SUBCASE("a server before 0.7.0") {
    server.on([&] { server.server_version = "0.6.0"; });
    code = ErrorCode::kUnsupportedVersion;
    hint = "Upgrade the server to version 0.7.0";
  }
  SUBCASE("a wrong password") {
    server.intercept([](FakeServer::Session& session, const protocol::Frame& frame) {
      if (frame.body_type() == Body::Hello) {
        session.reply(frame.correlation_id(), Body::HelloReply, [](auto& b) {
          return protocol::CreateHelloReplyDirect(b, 3, ANDYX_VERSION);
        });
      } else {
        session.error(frame.correlation_id(), ErrorCode::kUnauthorized);
      }
      return true;
    });
    options.credentials = {.user = "alice", .password = "wrong"};
    code = ErrorCode::kUnauthorized;
    hint = "password";
  }
  const auto client = Client::connect(options);
  REQUIRE_FALSE(client.has_value());
  CHECK(client.error().code == code);
  CAPTURE(client.error().specific_remedy);
  CHECK(client.error().specific_remedy.contains(hint));
}

TEST_CASE("releases are compared by their numbers") {
  for (const char* version : {"", "fake", "0", "0.1.0", "0.6.12"})
    CHECK(frame::is_before_oldest_release(version));
  for (const char* version : {"0.7.0", "0.8.0-rc1", "0.10.0", "1.0.0", ANDYX_VERSION})
    CHECK_FALSE(frame::is_before_oldest_release(version));
}

TEST_CASE("an answer reaches whom asked, an error with its code") {
  FakeServer server;
  auto client = Client::connect(to({server.address()})).value();
  const auto topics = client.admin().list_topics();
  REQUIRE(topics.has_value());
  REQUIRE(topics->size() == 1);
  CHECK(topics->front().topic == test::kTopic);
  CHECK(client.admin().delete_topic("t").has_value());
  CHECK(client.admin().describe_topic("t").error().code == ErrorCode::kInternal);
  CHECK(client.admin().delete_topic("bad name").error().code == ErrorCode::kBadName);
}

TEST_CASE("a read-only request outlives a restart of the server") {
  FakeServer server;
  auto client = Client::connect(to({server.address()})).value();
  std::atomic<int> asked{0};
  server.intercept([&](FakeServer::Session& session, const protocol::Frame& frame) {
    if (frame.body_type() != Body::TopicList || asked++ > 0) return false;
    session.connection->close(0, Error{});
    return true;
  });
  CHECK(client.admin().list_topics().has_value());
  CHECK(asked == 2);
}

TEST_CASE("a change that may have been made is not sent twice") {
  FakeServer server;
  auto client = Client::connect(to({server.address()})).value();
  std::atomic<int> asked{0};
  server.intercept([&](FakeServer::Session& session, const protocol::Frame& frame) {
    if (frame.body_type() != Body::TopicDelete) return false;
    ++asked;
    session.connection->close(0, Error{});
    return true;
  });
  CHECK(client.admin().delete_topic("t").error().code == ErrorCode::kConnectionLost);
  CHECK(asked == 1);
}

TEST_CASE("a retriable error is tried again, until the request's timeout") {
  std::atomic<int> refuse{2};
  FakeServer server;
  auto options = to({server.address()});
  options.request_timeout_ms = 300;
  auto client = Client::connect(options).value();
  server.intercept([&](FakeServer::Session& session, const protocol::Frame& frame) {
    if (frame.body_type() == Body::TopicList && refuse-- > 0) {
      session.error(frame.correlation_id(), ErrorCode::kOverloaded, "too much to do");
      return true;
    }
    return false;
  });
  CHECK(client.admin().list_topics().has_value());
  refuse = 1'000'000;
  const auto refused = client.admin().list_topics();
  REQUIRE_FALSE(refused.has_value());
  CHECK(refused.error().code == ErrorCode::kTimedOut);
  CHECK(refused.error().message.find("too much to do") != std::string::npos);
}

TEST_CASE("closing the client ends those who wait") {
  FakeServer server;
  auto client = Client::connect(to({server.address()})).value();
  net::Slot<bool> asked;
  server.intercept([&](FakeServer::Session&, const protocol::Frame& frame) {
    if (frame.body_type() == Body::TopicList) asked.put(true);
    return true;
  });
  std::thread waiter([&, admin = client.admin()]() mutable {
    CHECK(admin.list_topics().error().code == ErrorCode::kShuttingDown);
  });
  asked.take();
  client.close();
  waiter.join();
  CHECK(client.admin().list_topics().error().code == ErrorCode::kShuttingDown);
}

TEST_CASE("a list that says that there is more, and has nothing more, is an error") {
  FakeServer server;
  auto client = Client::connect({.servers = {server.address()}}).value();
  std::atomic<int> asked = 0;
  server.intercept([&](FakeServer::Session& session, const protocol::Frame& root) {
    const auto* list = root.body_as_TopicList();
    if (list == nullptr) return false;
    const bool first = asked++ == 0;
    CHECK(list->after()->str() == (first ? "" : "a/b/c/d"));
    session.reply(root.correlation_id(), Body::TopicReply, [&](auto& b) {
      std::vector<flatbuffers::Offset<protocol::TopicInfo>> topics;
      if (first) topics.push_back(protocol::CreateTopicInfoDirect(b, "a/b/c/d"));
      return protocol::CreateTopicReplyDirect(b, &topics, true);
    });
    return true;
  });
  CHECK(client.admin().list_topics().error().code == ErrorCode::kInternal);
  CHECK(asked == 2);
}

// What begins while the client closes, behind the callbacks of its producers, has nobody to end it.
TEST_CASE("subscribing while another thread closes the client ends") {
  FakeServer server;
  server.intercept([](FakeServer::Session&, const protocol::Frame& root) {
    return root.body_as_Produce() != nullptr;  // unanswered
  });
  for (int round = 0; round < 50; ++round) {
    auto client = Client::connect(to({server.address()})).value();
    auto producer = client.producer({.topic = "t"}).value();
    std::atomic<bool> closing = false;
    for (int i = 0; i < 200; ++i) {
      REQUIRE(producer.send({.payload = "x"}, [&](const SendOutcome& outcome) {
        if (!outcome) closing = true;
      }));
    }
    std::thread other([&] {
      while (!closing) std::this_thread::yield();
      const auto consumer = client.subscribe({.topic = "t", .subscription = "s"});
      if (!consumer) CHECK(consumer.error().code == ErrorCode::kShuttingDown);
    });
    client.close();
    other.join();
  }
}

}  // namespace andyx::client
