#include "tools/cli/produce_input.h"

#include <doctest/doctest.h>
#include <sys/mman.h>
#include <unistd.h>

#include <string>
#include <vector>

#include "tools/common/stop_signal.h"

using namespace andyx;
using cli::Input;

namespace {

// "key=payload" of every message, "payload" without a key; then what was wrong.
std::vector<std::string> messages_of(const cli::Produce& command, const std::string& bytes) {
  const int fd = ::memfd_create("input", MFD_CLOEXEC);
  REQUIRE(fd >= 0);
  REQUIRE(::write(fd, bytes.data(), bytes.size()) == static_cast<ssize_t>(bytes.size()));
  REQUIRE(::lseek(fd, 0, SEEK_SET) == 0);
  const tools::StopSignal stop;
  cli::ProduceInput input(fd, command, stop);
  std::vector<std::string> messages;
  client::OutMessage message;
  while (true) {
    const Result<bool> more = input.next(message);
    if (!more)
      messages.push_back("error: " + more.error().message + ": " + more.error().specific_remedy);
    if (!more || !*more) break;
    const std::string key = message.key ? std::string(*message.key) + "=" : "";
    messages.push_back(key + std::string(message.payload));
  }
  ::close(fd);
  return messages;
}

using Sent = std::vector<std::string>;

}  // namespace

TEST_CASE("a message is a line, what ends in a zero byte, or all of the file") {
  const std::string bytes("a\nb\0c\r\n", 7);
  CHECK(messages_of({.input = Input::kLines}, bytes) == Sent{"a", std::string("b\0c\r", 4)});
  CHECK(messages_of({.input = Input::kLines, .crlf = true}, bytes) ==
        Sent{"a", std::string("b\0c", 3)});
  CHECK(messages_of({.input = Input::kNullSeparated}, bytes) == Sent{"a\nb", "c\r\n"});
  CHECK(messages_of({.input = Input::kFile}, bytes) == Sent{bytes});
  CHECK(messages_of({.input = Input::kFile}, "") == Sent{""});
  CHECK(messages_of({.input = Input::kFile}, "\xFF\xFE\xEF") == Sent{"\xFF\xFE\xEF"});
}

TEST_CASE("a byte order mark is no part of the first key; UTF-16 is told how to become UTF-8") {
  const std::string mark = "\xEF\xBB\xBF";
  CHECK(messages_of({.key_separator = ":"}, mark + "k:1\nk:2\n") == Sent{"k=1", "k=2"});
  CHECK(messages_of({}, mark) == Sent{});
  CHECK(messages_of({}, mark.substr(0, 2)) == Sent{mark.substr(0, 2)});
  for (const std::string& text : {std::string("\xFF\xFE"
                                              "a\0\n\0",
                                              6),
                                  std::string("\xFE\xFF\0a", 4)}) {
    const Sent refused = messages_of({}, text);
    REQUIRE(refused.size() == 1);
    CHECK(refused[0].find("iconv -f UTF-16 -t UTF-8") != std::string::npos);
  }
}

TEST_CASE("dumps say their keys; an error names the line") {
  CHECK(messages_of({.input = Input::kTsv}, "k\t1\n\\N\ta\\tb\n") == Sent{"k=1", "a\tb"});
  const Sent json =
      messages_of({.input = Input::kJson}, "{\"payload\":\"1\",\"key\":\"k\"}\r\n{\n");
  REQUIRE(json.size() == 2);
  CHECK(json[0] == "k=1");
  CHECK(json[1].starts_with("error: line 2: not JSON"));
}

TEST_CASE("TSV and JSON accept CRLF and skip blank lines, which still count as lines") {
  CHECK(messages_of({.input = Input::kTsv}, "\nk\t1\r\n\r\n  \nk\t2\\r\r\n\t\n\n") ==
        Sent{"k=1", "k=2\r", "="});
  CHECK(messages_of({.input = Input::kJson}, "\r\n{\"payload\":\"1\"}\r\n \t\n\n") == Sent{"1"});
  const Sent wrong = messages_of({.input = Input::kTsv}, "\n\nno tab\n");
  REQUIRE(wrong.size() == 1);
  CHECK(wrong[0].starts_with("error: line 3:"));
  CHECK(messages_of({.input = Input::kLines}, "a\n\n") == Sent{"a", ""});
}

TEST_CASE(
    "JSON of the wrong shape is explained, and earlier lines are mentioned only if they exist") {
  const auto error = [](const std::string& bytes) {
    return messages_of({.input = Input::kJson}, bytes).back();
  };
  CHECK(error("[{\"payload\":\"a\"}]\n").contains("one object per line"));
  CHECK(error(" [\n{\"payload\":\"a\"}\n]\n").contains("one object per line"));
  const std::string missing = error("\n{\"id\":1}\n");
  CHECK(missing.contains(R"("payload":"text")"));
  CHECK(missing.contains("--input lines"));
  CHECK_FALSE(missing.contains("earlier lines"));
  CHECK(error("{\"payload\":\"a\"}\n{}\n").contains("earlier lines"));
}

TEST_CASE("spreadsheet quoting is recognized, but ordinary quotation marks are not") {
  for (const char* text : {"\"first line", "a\t\"b", R"("a ""b"" c")"})
    CHECK_MESSAGE(cli::has_spreadsheet_quoting(text), text);
  for (const char* text :
       {"", R"("")", R"("text")", R"({"a":""})", "5\" disk", R"("Hi", she said)"})
    CHECK_FALSE_MESSAGE(cli::has_spreadsheet_quoting(text), text);
}

TEST_CASE("test messages are numbered from 1") {
  CHECK(messages_of({.count = 2}, "") == Sent{"message 1", "message 2"});
  CHECK(messages_of(
            {.count = 1, .message_template = "k%i:{\"id\":%i,\"%%\":0}", .key_separator = ":"},
            "") == Sent{"k1={\"id\":1,\"%\":0}"});
  CHECK(messages_of({.count = 0}, "unread\n") == Sent{});
  CHECK(cli::is_template("%i %% x"));
  CHECK_FALSE(cli::is_template("50%"));
  CHECK_FALSE(cli::is_template("%d"));
}
