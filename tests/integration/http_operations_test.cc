// What the console and other tools for operators rely on.
#include <doctest/doctest.h>

#include <string>

#include "tests/integration/support/curl.h"
#include "tests/integration/support/node_group.h"
#include "tests/integration/support/wait_until.h"

namespace andyx::test::http_operations_test {
namespace {

const std::string api = "/api/v3", orders = api + "/topics/orders";

Words put(const std::string& body) { return {"--request", "PUT", "--data", body}; }
Words post(const std::string& body) { return {"--data-binary", body}; }

TEST_CASE("pages of other sites cannot use a server on the network") {
  const std::string port = std::to_string(free_port());
  ServerProcess server(
      {.flags = {"--http-listen", "0.0.0.0:" + port, "--http-names", "MQ.example.com"},
       .environment = {},
       .data_dir = {},
       .port = 0});
  server.start();
  const auto status = [&](const Words& fields) {
    Words words;
    for (const std::string& field : fields) words.insert(words.end(), {"--header", field});
    return ask_url("http://127.0.0.1:" + port + "/healthz", words).status;
  };
  for (const char* host :
       {"127.0.0.1:1", "[::1]:1", "192.0.2.7", "mq", "mq.local", "mq.example.com"})
    CHECK_MESSAGE(status({std::string("Host: ") + host}) == 200, host);
  const Cli cli(server);
  cli.ok({"tenant", "create", "shop"});
  cli.ok({"tenant", "settings", "shop", "--set", "authorization=true"});  // of no other
  CHECK(status({"Host: rebound.example"}) == 403);
  CHECK(status({"Host: mq.example.com.rebound.example"}) == 403);
  CHECK(status({"Host: mq:1", "Origin: http://mq:1"}) == 200);
  CHECK(status({"Host: mq", "Origin: https://evil.example"}) == 403);
  CHECK(status({"Host: mq", "Origin: null"}) == 403);
  CHECK(status({"Host: 127.0.0.1", "Origin: https://mq.example.com"}) == 200);  // by a proxy
}

TEST_CASE("the console comes from the server, and is not sent twice") {
  const Served served;
  const Answer page = served.ask("/");
  CHECK(page.status == 200);
  CHECK(page.head.contains("Content-Security-Policy: default-src 'none'; script-src 'self';"));
  const std::size_t at = page.head.find("ETag: ") + 6;
  const std::string tag = page.head.substr(at, page.head.find('\r', at) - at);
  CHECK(served.ask("/", {"--header", "If-None-Match: " + tag}).status == 304);
  CHECK(served.ask("/console/app.js").head.contains("text/javascript"));
  CHECK(served.ask("/console/none.js").status == 404);
}

TEST_CASE("messages of one key, with the beginning of their payload") {
  const Served served;
  served.ask(orders, put(R"({"partitions":2})"));
  served.ask(orders + "/messages?format=json",
             post(R"([{"key":"a","payload":"aäbc"},{"key":"b","payload":"x"},{"payload":"y"}])"));
  const Json found = served.ask(orders + "/messages?key=a&preview=2").json().at("messages");
  REQUIRE(found.size() == 1);
  CHECK(found.at(0).at("payload") == "a");  // not half a letter
  CHECK(found.at(0).at("size_bytes") == 5);
  CHECK(served.ask(orders + "/messages?key=a&wait_ms=10").status == 400);
}

TEST_CASE("dead letters go back to their topic once") {
  const Served served;
  served.ask(orders, put("{}"));
  CHECK(served.ask(orders + "/dead-letters").json().at("topic") == nullptr);
  CHECK(served.ask(orders + "/dead-letters/redrive", post("{}")).json().at("redriven") == 0);
  served.ask(api + "/topics/orders.dead/messages?format=json",
             post(R"([{"payload":"1"},{"payload":"2"}])"));
  CHECK(served.ask(orders + "/dead-letters").json().at("waiting") == 2);
  const Json topics = served.ask(api + "/activities/topics").json().at("topics");
  CHECK_FALSE(topics.at(0).contains("source_topic"));
  CHECK(topics.at(1).at("source_topic") == topics.at(0).at("topic"));
  CHECK(served.ask(orders + "/dead-letters/redrive", post("{}")).json().at("redriven") == 2);
  CHECK(served.ask(orders + "/dead-letters").json().at("waiting") == 0);
  CHECK(served.ask(orders + "/messages").json().at("messages").size() == 2);
}

TEST_CASE("a new cluster reports its feature level, and that nothing was discarded") {
  const Served served;
  served.ask(orders, put("{}"));
  const Json partition = served.ask(orders).json().at("partitions").at(0);
  CHECK(partition.at("discarded") == 0);
  CHECK(partition.at("expired_dead_letters") == 0);
  CHECK(served.ask(api + "/clusters").json().at("discarded") == 0);
  CHECK(wait_until([&] { return served.ask(api + "/clusters").json().at("feature_level") == 6; }));
}

TEST_CASE("messages that somebody purges are not blamed on retention") {
  Served served;
  served.ask(orders, put("{}"));
  served.ask(orders + "/subscriptions/s", put(R"({"from":"earliest"})"));
  served.ask(orders + "/messages", post("unanswered"));
  const Json purged = served.ask(orders + "/purge", post("{}")).json().at("partitions").at(0);
  CHECK(purged.at("start_offset") == 1);
  CHECK_FALSE(served.server().log().contains("retention"));
}

TEST_CASE("lists of all topics: in parts, by what is in their names") {
  const Served served;
  for (const char* name : {"b-orders", "a-ORDERS", "c"})
    served.ask(api + "/topics/" + name, put("{}"));
  const std::string topics = api + "/activities/topics";
  CHECK(served.ask(topics).json().at("topics").size() == 3);
  const Json first = served.ask(topics + "?match=Order&limit=1").json();
  CHECK(first.at("topics").at(0).at("topic") == "andyx://default/default/default/a-ORDERS");
  const std::string next = first.at("next");
  const Json last = served.ask(topics + "?match=Order&limit=1&after=" + next).json();
  CHECK(last.at("topics").at(0).at("topic") == "andyx://default/default/default/b-orders");
  CHECK_FALSE(last.contains("next"));

  for (const char* name : {"b-orders", "a-ORDERS", "c"}) {
    for (const char* subscription : {"billing", "stock"})
      served.ask(api + "/topics/" + name + "/subscriptions/" + subscription, put("{}"));
  }
  std::vector<std::string> found;
  for (std::string after; after != "-" && found.size() < 9;) {
    const Json part =
        served.ask(api + "/activities/subscriptions?match=orders+i&limit=1&after=" + after).json();
    for (const Json& one : part.at("subscriptions")) {
      const std::string topic = one.at("topic");
      found.push_back(topic.substr(topic.rfind('/') + 1) + ' ' +
                      one.at("subscription").get<std::string>());
    }
    after = part.value("next", "-");
  }
  CHECK(found == std::vector<std::string>{"a-ORDERS billing", "b-orders billing"});
  CHECK(served.ask(api + "/activities/subscriptions").json().at("subscriptions").size() == 6);
}

TEST_CASE("messages for one topic after another, more than are kept open") {
  const Served served;
  const std::string each = api + "/topics/t[1-1002]";
  served.ask(each, put("{}"));
  const Answer answers = served.ask(each + "/messages", post("m"));
  CHECK(answers.status == 200);
  CHECK(answers.body.find("HTTP/1.1 503") == std::string::npos);
  CHECK(served.ask(api + "/topics/t1002/messages").json().at("messages").size() == 1);
}

TEST_CASE("any node tells which subscriptions lag, and changes the cluster") {
  NodeGroup nodes;
  const std::string http = "127.0.0.1:" + std::to_string(free_port());
  nodes.start(1, {"--http-listen", http});
  for (const int id : {2, 3}) nodes.start(id);
  const auto ask = [&](const std::string& path, const Words& words = {}) {
    return ask_url("http://" + http + path, words);
  };
  REQUIRE(wait_until([&] {
    return ask(orders, put(R"({"partitions":6,"replication_factor":1})")).status == 201;
  }));
  REQUIRE(ask(orders + "/subscriptions/s", put(R"({"from":"earliest"})")).status == 201);
  std::string messages;
  for (int i = 0; i < 60; ++i)
    messages += (i == 0 ? "[" : ",") + (R"({"payload":"m","key":")" + std::to_string(i) + "\"}");
  REQUIRE(ask(orders + "/messages?format=json", post(messages + "]")).status == 200);
  const Json lagging = ask(api + "/activities/subscriptions/lagging").json();
  CHECK(lagging.at("silent_nodes").empty());
  REQUIRE(lagging.at("subscriptions").size() == 1);
  const Json& one = lagging.at("subscriptions").at(0);
  CHECK(one.at("lag_messages") == 60);  // of the mains on all nodes
  CHECK(one.at("blocked_code") == "no_consumer");
  CHECK(one.at("blocked") == "no consumer is attached");  // a released value
  const Json subscription = ask(orders + "/subscriptions/s").json();
  CHECK(subscription.at("partitions").at(0).at("blocked_code") == "no_consumer");
  CHECK(ask(orders + "/subscriptions").json().at("subscriptions").at(0).at("blocked_code") ==
        "no_consumer");

  const Json mains = ask(orders).json().at("partitions");
  const int from = mains.at(0).at("main"), to = from % 3 + 1;
  CHECK(ask(orders + "/partitions/0/move", post("{\"to\":" + std::to_string(to) + "}")).status ==
        200);
  CHECK(wait_until([&] { return ask(orders).json().at("partitions").at(0).at("main") == to; }));
  CHECK(ask(api + "/clusters/nodes/2/stop-advice").json().at("safe") == false);
  CHECK(ask(api + "/clusters/nodes/2", put(R"({"draining":true})")).status == 200);
  CHECK(ask(api + "/clusters/nodes/2", {"--request", "DELETE"}).status >= 400);
  CHECK(ask(api + "/clusters/balancing", put(R"({"paused":true})")).json().at("balancing_paused") ==
        true);
  CHECK(ask(api + "/clusters/nodes/0", put("{}")).status == 400);
}

}  // namespace
}  // namespace andyx::test::http_operations_test
