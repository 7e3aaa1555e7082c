// andyx-cli produce and read: what is a line, what is a key, where reading begins and ends.
#include <doctest/doctest.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include <set>
#include <string>
#include <vector>

#include "protocol/base/limits.h"
#include "tests/integration/support/cli.h"

namespace andyx::test::cli_messages_test {
namespace {

std::vector<std::string> payloads(const std::vector<Json>& messages) {
  std::vector<std::string> result;
  for (const Json& message : messages) result.push_back(message.at("payload"));
  return result;
}

using Strings = std::vector<std::string>;

std::string lines_of_text(int count) { return numbered_lines(0, count - 1, "line "); }

TEST_CASE("a line is the bytes up to LF, empty ones included, the last one without LF too") {
  const Cli cli(shared_server());
  cli.ok({"produce", "lines"}, "a\n\nb\r\nlast");
  CHECK(payloads(cli.json_lines({"read", "lines"})) == Strings{"a", "", "b\r", "last"});
  CHECK(cli.ok({"read", "lines"}) == "a\n\nb\r\nlast\n");
}

TEST_CASE("no input is no message; one LF is one empty message") {
  const Cli cli(shared_server());
  cli.ok({"topic", "create", "none"});
  cli.ok({"produce", "none"}, "");
  CHECK(cli.json_lines({"read", "none"}).empty());
  cli.ok({"produce", "none"}, "\n");
  CHECK(payloads(cli.json_lines({"read", "none"})) == Strings{""});
}

TEST_CASE("a file, - and nothing mean where the lines come from") {
  const Cli cli(shared_server());
  const TempDir directory;
  write_file(directory.file("input"), "from file\n");
  cli.ok({"produce", "sources", "--file", directory.file("input")}, "not this\n");
  cli.ok({"produce", "sources", "--file", "-"}, "from dash\n");
  cli.ok({"produce", "sources"}, "from stdin\n");
  CHECK(cli.ok({"read", "sources"}) == "from file\nfrom dash\nfrom stdin\n");
}

TEST_CASE("keys: one for all, or before the separator; a line without it is unkeyed") {
  const Cli cli(shared_server());
  cli.ok({"produce", "keys", "--key-separator", ":"}, "k1:v1\nplain\n:empty key\nk2:a:b\nk3:\n");
  cli.ok({"produce", "keys", "--key", "all"}, "x:y\n");
  const std::vector<Json> messages = cli.json_lines({"read", "keys"});
  CHECK(payloads(messages) == Strings{"v1", "plain", "empty key", "a:b", "", "x:y"});
  CHECK(messages.at(0).at("key") == "k1");
  CHECK(!messages.at(1).contains("key"));
  CHECK(messages.at(2).at("key") == "");
  CHECK(messages.at(3).at("key") == "k2");
  CHECK(messages.at(4).at("key") == "k3");
  CHECK(messages.at(5).at("key") == "all");
  CHECK(cli.ok({"read", "keys", "--count", "2", "--print", "key-value"}) == "k1\tv1\nplain\n");
}

TEST_CASE("equal keys stay in one partition, in order; keyless lines use all partitions") {
  const Cli cli(shared_server());
  cli.ok({"topic", "create", "spread", "--partitions", "4"});
  cli.ok({"produce", "spread", "--key", "same"}, lines_of_text(100));
  std::set<int> partitions;
  int next = 0;
  for (const Json& message : cli.json_lines({"read", "spread"})) {
    partitions.insert(message.at("partition").get<int>());
    CHECK(message.at("payload") == "line " + std::to_string(next++));
  }
  CHECK(next == 100);
  CHECK(partitions.size() == 1);

  cli.ok({"topic", "create", "round", "--partitions", "4"});
  for (int i = 0; i < 8; ++i) cli.ok({"produce", "round"}, "a\nb\nc\nd\ne\nf\ng\nh\n");
  std::set<int> used;
  const std::vector<Json> all = cli.json_lines({"read", "round"});
  for (const Json& message : all) used.insert(message.at("partition").get<int>());
  CHECK(all.size() == 64);
  CHECK(used.size() == 4);
}

TEST_CASE("bytes that are not UTF-8 go through, and JSON has them as payload_base64") {
  const Cli cli(shared_server());
  const std::string binary("\x00\xFF\xFE\x80raw", 7);
  cli.ok({"produce", "binary"}, binary + "\nplain\n");
  CHECK(cli.ok({"read", "binary"}) == binary + "\nplain\n");
  const std::vector<Json> messages = cli.json_lines({"read", "binary"});
  REQUIRE(messages.size() == 2);
  CHECK(messages[0].at("payload_base64") == "AP/+gHJhdw==");
  CHECK(!messages[0].contains("payload"));
  CHECK(messages[1].at("payload") == "plain");
}

TEST_CASE("headers, compressions and acks: the same messages come back") {
  const Cli cli(shared_server());
  for (const char* compression : {"none", "lz4", "zstd"}) {
    for (const char* acks : {"none", "main", "quorum"}) {
      const std::string topic = std::string("way-") + compression + "-" + acks;
      cli.ok({"topic", "create", topic});
      cli.ok({"produce", topic, "--compression", compression, "--acks", acks, "--header", "a=1",
              "--header", "b=x=y"},
             lines_of_text(500));
      INFO("topic: ", topic);
      std::vector<Json> messages;
      // With acks none the end of produce promises nothing yet.
      CHECK(wait_until([&] {
        messages = cli.json_lines({"read", topic});
        return messages.size() == 500;
      }));
      REQUIRE(messages.size() == 500);
      CHECK(messages[499].at("payload") == "line 499");
      CHECK(messages[499].at("headers") == Json{{"a", "1"}, {"b", "x=y"}});
    }
  }
}

TEST_CASE("produce says how many were acknowledged") {
  const Cli cli(shared_server());
  CHECK(cli.json({"produce", "counted"}, lines_of_text(10'000)).at("messages_acked") == 10'000);
  const Json topic = cli.json({"topic", "describe", "counted"});
  CHECK(topic.at("partitions")[0].at("committed_offset") == 10'000);
}

TEST_CASE("a message over 8 MiB is refused, one of 8 MiB is not") {
  const Cli cli(shared_server());
  cli.ok({"topic", "create", "large"});
  const std::string largest(limits::kMaxMessageBytes, 'm');
  cli.refused(ErrorCode::kMessageTooLarge, {"produce", "large"}, "before\n" + largest + "x\n");
  cli.ok({"produce", "large"}, largest + "\n");
  CHECK(cli.ok({"read", "large", "--from", "offset:1"}) == largest + "\n");
}

TEST_CASE("a smaller limit of the server is told by the server") {
  ServerProcess server({.flags = {"--max-message-bytes", "1000"}});
  server.start();
  const Cli cli(server);
  cli.ok({"produce", "small"}, std::string(900, 'x') + "\n");
  cli.refused(ErrorCode::kMessageTooLarge, {"produce", "small"}, std::string(1'100, 'x') + "\n");
}

TEST_CASE("read begins at an offset, in a partition, and ends after a count") {
  const Cli cli(shared_server());
  cli.ok({"topic", "create", "ranges", "--partitions", "2"});
  cli.ok({"produce", "ranges", "--key", "k"}, lines_of_text(5));
  const int partition = cli.json_lines({"read", "ranges"}).at(0).at("partition");
  const std::string p = std::to_string(partition), other = std::to_string(1 - partition);
  CHECK(cli.ok({"read", "ranges", "--partition", p, "--from", "offset:3"}) == "line 3\nline 4\n");
  CHECK(cli.ok({"read", "ranges", "--partition", p, "--from", "offset:1", "--count", "2"}) ==
        "line 1\nline 2\n");
  CHECK(cli.ok({"read", "ranges", "--partition", p, "--count", "99"}) == lines_of_text(5));
  CHECK(cli.ok({"read", "ranges", "--partition", p, "--from", "offset:5"}).empty());
  CHECK(cli.ok({"read", "ranges", "--partition", other}).empty());
  CHECK(cli.ok({"read", "ranges", "--count", "0"}).empty());
  cli.refused(ErrorCode::kOffsetOutOfRange,
              {"read", "ranges", "--partition", p, "--from", "offset:6"});
  cli.refused(ErrorCode::kUnknownPartition, {"read", "ranges", "--partition", "2"});
}

TEST_CASE("read begins at a time") {
  const Cli cli(shared_server());
  cli.ok({"produce", "times"}, "first\n");
  cli.ok({"produce", "times"}, "second\n");
  const std::vector<Json> messages = cli.json_lines({"read", "times"});
  REQUIRE(messages.size() == 2);
  const std::string second = messages[1].at("append_time");
  CHECK(cli.ok({"read", "times", "--from", second}) == "second\n");
  CHECK(cli.ok({"read", "times", "--from", "-1h"}) == "first\nsecond\n");
  CHECK(cli.ok({"read", "times", "--from", "2001-01-01T00:00:00Z"}) == "first\nsecond\n");
  CHECK(cli.ok({"read", "times", "--from", "2999-01-01T00:00:00Z"}).empty());
}

TEST_CASE("read --follow goes on with what is produced later") {
  const Cli cli(shared_server());
  cli.ok({"produce", "follow"}, "one\n");
  const auto reader = cli.start({"read", "follow", "--follow"});
  REQUIRE(wait_until([&] { return reader->out() == "one\n"; }));
  cli.ok({"produce", "follow"}, "two\n");
  CHECK(wait_until([&] { return reader->out() == "one\ntwo\n"; }));
  reader->send_signal(SIGTERM);
  CHECK(reader->wait().has_value());

  const auto counted = cli.start({"read", "follow", "--follow", "--count", "3"});
  REQUIRE(wait_until([&] { return counted->out() == "one\ntwo\n"; }));
  cli.ok({"produce", "follow"}, "three\nfour\n");
  CHECK(counted->wait().value_or(-1) == kDone);
  CHECK(counted->out() == "one\ntwo\nthree\n");
}

TEST_CASE("a reader that goes away ends the command quietly") {
  ServerProcess& server = shared_server();
  Cli(server).ok({"produce", "piped"}, lines_of_text(50'000));
  const std::string script = "'" + cli_binary() + "' --server " + server.address() +
                             " read piped | head -n 1; echo \"status ${PIPESTATUS[0]}\"";
  const CommandResult result = run_command({.argv = {"bash", "-c", script}});
  CHECK(result.out == "line 0\nstatus 0\n");
  CHECK(result.err.empty());
}

TEST_CASE("read --follow | head ends without another message") {
  ServerProcess& server = shared_server();
  Cli(server).ok({"produce", "follow-head"}, "one\n");
  const std::string script =
      "'" + cli_binary() + "' --server " + server.address() +
      " read follow-head --follow | head -n 1; echo \"status ${PIPESTATUS[0]}\"";
  CHECK(run_command({.argv = {"bash", "-c", script}}).out == "one\nstatus 0\n");
}

TEST_CASE("nothing but messages is on stdout, and nothing on stderr, when stdout is no terminal") {
  const Cli cli(shared_server());
  cli.ok({"topic", "create", "quiet"});
  const CommandResult produced = cli.run({"produce", "quiet"}, lines_of_text(20'000));
  CHECK(produced.exit_code == kDone);
  CHECK(produced.err.empty());
  const CommandResult read = cli.run({"read", "quiet"});
  CHECK(read.out == lines_of_text(20'000));
  CHECK(read.err.empty());
}

TEST_CASE("produce says that it made the topic, once") {
  const Cli cli(shared_server());
  CHECK(cli.run({"produce", "made"}, "a\n").err ==
        "andyx-cli: created topic 'made' with 1 partition\n");
  CHECK(cli.run({"produce", "made"}, "b\n").err.empty());
}

TEST_CASE("a dump goes back in: keys, headers, bytes and times") {
  const Cli cli(shared_server());
  const std::string binary("\x00\xFF", 2);
  cli.ok({"produce", "dumped", "--key", "k\t1", "--header", "h=1", "--input", "null-separated"},
         std::string("a\nb\0", 4) + binary.substr(1) + "x");
  cli.ok({"produce", "dumped"}, "k\tkeyless\n");
  for (const std::string form : {"json", "tsv"}) {
    INFO("form: ", form);
    const std::string dump = cli.ok({"read", "dumped", "--print", form});
    cli.ok({"produce", "again-" + form, "--input", form}, dump);
    std::vector<Json> before = cli.json_lines({"read", "dumped"});
    std::vector<Json> after = cli.json_lines({"read", "again-" + form});
    REQUIRE(after.size() == 3);
    for (std::size_t i = 0; i < after.size(); ++i) {
      before[i].erase("append_time");
      after[i].erase("append_time");
      if (form == "tsv") {
        for (const char* name : {"time", "headers"}) {
          before[i].erase(name);
          after[i].erase(name);
        }
      }
      CHECK(before[i] == after[i]);
    }
  }
}

TEST_CASE("what is wrong with the input is named by its line, and the lines before it are sent") {
  const Cli cli(shared_server());
  cli.ok({"topic", "create", "wrong"});
  const CommandResult json =
      cli.run({"produce", "wrong", "--input", "json"}, "{\"payload\":\"ok\"}\n{\"id\":1}\n");
  CHECK(json.exit_code == kWrongUsage);
  CHECK(json.err.find("line 2: no \"payload\"") != std::string::npos);
  CHECK(cli.ok({"read", "wrong"}) == "ok\n");
  const CommandResult utf16 = cli.run({"produce", "wrong"}, std::string("\xFF\xFEz\0\n\0", 6));
  CHECK(utf16.exit_code == kWrongUsage);
  CHECK(utf16.err.find("iconv -f UTF-16") != std::string::npos);
  CHECK(cli.ok({"read", "wrong"}) == "ok\n");
}

TEST_CASE("options that do not go together are wrong usage") {
  const Cli cli(shared_server());
  for (const std::vector<std::string>& arguments :
       std::vector<std::vector<std::string>>{{"produce", "t", "--input", "json", "--key", "k"},
                                             {"produce", "t", "--template", "x"},
                                             {"produce", "t", "--count", "1", "--file", "f"},
                                             {"produce", "t", "--count", "1", "--template", "50%"},
                                             {"read", "t", "--last", "1", "--from", "offset:0"},
                                             {"read", "t", "--format", "%s", "--print", "json"},
                                             {"read", "t", "--format", "%z"}}) {
    INFO(arguments[2], " ", arguments.back());
    CHECK(cli.run(arguments).exit_code == kWrongUsage);
  }
}

TEST_CASE("Windows line ends: CR is part of the message, which is said, unless --crlf") {
  const Cli cli(shared_server());
  cli.ok({"topic", "create", "windows"});
  CHECK(cli.run({"produce", "windows"}, "a\r\n").err.find("--crlf") != std::string::npos);
  CHECK(cli.run({"produce", "windows", "--crlf"}, "b\r\nc\r\n").err.empty());
  CHECK(cli.ok({"read", "windows"}) == "a\r\nb\nc\n");
}

TEST_CASE("read --output json prints JSON, unless --print says otherwise") {
  const Cli cli(shared_server());
  cli.ok({"produce", "as-json"}, "a\n");
  CHECK(cli.json({"read", "as-json"}).at("payload") == "a");
  CHECK(cli.ok({"--output", "json", "read", "as-json", "--print", "value"}) == "a\n");
  CHECK(cli.ok({"read", "as-json", "--format", "%t:%o:%v;"}) == "as-json:0:a;");
}

TEST_CASE("read --last: of all partitions, by time; with --key, the last of that key") {
  const Cli cli(shared_server());
  cli.ok({"topic", "create", "last", "--partitions", "3"});
  // Each is stored before the next is sent.
  for (int i = 0; i < 12; ++i) {
    const std::string number = std::to_string(i);
    cli.ok({"produce", "last", "--key", "k" + std::to_string(i % 6)}, number + "\n");
  }
  CHECK(cli.ok({"read", "last", "--last", "4"}) == "8\n9\n10\n11\n");
  CHECK(cli.ok({"read", "last", "--last", "99"}) == "0\n1\n2\n3\n4\n5\n6\n7\n8\n9\n10\n11\n");
  CHECK(cli.ok({"read", "last", "--last", "0"}).empty());
  CHECK(cli.ok({"read", "last", "--key", "k2"}) == "2\n8\n");
  CHECK(cli.ok({"read", "last", "--key", "k2", "--last", "1"}) == "8\n");

  const auto reader = cli.start({"read", "last", "--last", "1", "--follow"});
  REQUIRE(wait_until([&] { return reader->out() == "11\n"; }));
  cli.ok({"produce", "last"}, "12\n");
  CHECK(wait_until([&] { return reader->out() == "11\n12\n"; }));
}

TEST_CASE("produce --count sends test messages") {
  const Cli cli(shared_server());
  cli.ok({"produce", "test-messages", "--count", "3", "--template", "{\"id\":%i}"});
  CHECK(cli.ok({"read", "test-messages"}) == "{\"id\":1}\n{\"id\":2}\n{\"id\":3}\n");
}

TEST_CASE("produce that is stopped says how much was acknowledged, and sends no half line") {
  const Cli cli(shared_server());
  cli.ok({"topic", "create", "stopped"});
  const TempDir directory;
  const std::string pipe = directory.file("pipe");
  REQUIRE(::mkfifo(pipe.c_str(), 0600) == 0);
  const auto producer = cli.start({"produce", "stopped", "--file", pipe});
  const int end = ::open(pipe.c_str(), O_WRONLY | O_CLOEXEC);
  REQUIRE(end >= 0);
  REQUIRE(::write(end, "a\nb\nhalf", 8) == 8);
  REQUIRE(wait_until([&] { return cli.ok({"read", "stopped"}) == "a\nb\n"; }));
  producer->send_signal(SIGINT);
  CHECK(producer->wait().value_or(-1) == 128 + SIGINT);
  ::close(end);
  CHECK(producer->err() == "andyx-cli: stopped; 2 messages acknowledged\n");
  CHECK(producer->out().empty());
  CHECK(cli.ok({"read", "stopped"}) == "a\nb\n");
}

TEST_CASE("read takes several topics and patterns, and says where each message is from") {
  const Cli cli(shared_server());
  cli.ok({"produce", "many.a"}, "1\n2\n3\n");
  cli.ok({"produce", "many.b", "--key", "k"}, "4\n5\n");
  cli.ok({"produce", "shop/web/cart/many"}, "6\n");
  CHECK(cli.ok({"read", "many.*"}) == "many.a\t1\nmany.a\t2\nmany.a\t3\nmany.b\t4\nmany.b\t5\n");
  CHECK(cli.ok({"read", "shop/web/cart/many", "many.b", "many.*", "--last", "1"}) ==
        "shop/web/cart/many\t6\nmany.b\t5\nmany.a\t3\n");
  CHECK(cli.ok({"read", "many.*", "--key", "k", "--print", "key-value"}) ==
        "many.b\tk\t4\nmany.b\tk\t5\n");
  CHECK(cli.ok({"read", "many.*", "--from", "offset:2"}) == "many.a\t3\n");
  CHECK(cli.ok({"read", "many.*", "--count", "4", "--format", "%t:%s "}) ==
        "many.a:1 many.a:2 many.a:3 many.b:4 ");
  CHECK(cli.json_lines({"read", "many.*", "--count", "1"}).at(0).at("topic") ==
        "andyx://default/default/default/many.a");
  CHECK_FALSE(cli.json_lines({"read", "many.a", "--count", "1"}).at(0).contains("topic"));
  cli.refused(ErrorCode::kOffsetOutOfRange, {"read", "many.*", "--from", "offset:9"});
  cli.refused(ErrorCode::kUnknownTopic, {"read", "many.a", "nowhere.*"});
  cli.refused(ErrorCode::kUnknownTopic, {"read", "many.a", "nowhere"});
}

TEST_CASE("several topics are followed together") {
  const Cli cli(shared_server());
  cli.ok({"produce", "follow.a"}, "1\n2\n");
  cli.ok({"produce", "follow.b"}, "3\n");
  const auto reader = cli.start({"read", "follow.*", "--last", "1", "--follow", "--count", "4"});
  std::string expected = "follow.a\t2\nfollow.b\t3\n";
  REQUIRE(wait_until([&] { return reader->out() == expected; }));
  for (const std::string topic : {"follow.b", "follow.a"}) {
    cli.ok({"produce", topic}, "new\n");
    expected += topic + "\tnew\n";
    REQUIRE(wait_until([&] { return reader->out() == expected; }));
  }
  CHECK(reader->wait().value_or(-1) == kDone);
}

}  // namespace
}  // namespace andyx::test::cli_messages_test
