#include "protocol/filter/message_filter.h"

#include <doctest/doctest.h>

#include <array>
#include <nlohmann/json.hpp>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "andyx/message_batch.h"
#include "protocol/filter/decimal_text.h"
#include "protocol/filter/text_search.h"
#include "protocol/text/json_path.h"
#include "protocol/text/json_string.h"
#include "tests/seed.h"

namespace andyx::tools::message_filter_test {
namespace {

using Json = nlohmann::json;

bool matches(const FilterOptions& options, const client::Message& message) {
  auto filter = MessageFilter::create(options);
  REQUIRE_MESSAGE(filter, filter.error().message);
  return filter->matches(message);
}

client::Message with_payload(std::string_view payload) {
  client::Message message;
  message.payload = payload;
  return message;
}

bool where(std::string_view payload, const std::string& condition, bool ignore_case = false) {
  return matches({.conditions = {condition}, .ignore_case = ignore_case}, with_payload(payload));
}

bool grep(std::string_view payload, const std::string& text, bool ignore_case = false) {
  return matches({.texts = {text}, .ignore_case = ignore_case}, with_payload(payload));
}

TEST_CASE("text is found in escaped JSON and, on request, in any case") {
  CHECK(grep(R"({"name":"Ren\u00e9e"})", "Renée"));
  CHECK(grep(R"({"name":"Ren\u00e9e"})", R"(\u00e9)"));
  CHECK(grep(R"({"url":"a\/b \ud83d\ude00"})", "a/b 😀"));
  CHECK_FALSE(grep(R"({"path":"\\u00e9"})", "é"));
  CHECK_FALSE(grep("Renée", "RENÉE"));
  CHECK(grep(R"(Ren\u00e9e)", "RENÉE", true));
  CHECK(grep("ΟΔΟΣ", "οδος", true));
  CHECK(grep("\xff\xc3 Binary \xe2\x82", "bINARY \xe2", true));
  std::string scratch;
  CHECK(fold_case("@AZ[`az{@AZ[`az{@AZ[", scratch) == "@az[`az{@az[`az{@az[");
}

TEST_CASE("the last of the members with one name counts") {
  for (const char* payload : {R"({"id":1,"id":2})", R"({"id":1,"\u0069d":2})",
                              R"({"id":2,"x":{"id":1}})", R"({"id":2,"x":"incomp)"}) {
    INFO(std::string(payload));
    CHECK(where(payload, "id = 2"));
    CHECK_FALSE(where(payload, "id = 1"));
  }
  CHECK_FALSE(where(R"({"a":{"id":1},"a":{}})", "a.id = 1"));
  CHECK(where(R"({"a":[{"id":0},{"id":1,"id":2}]})", "a[*].id = 2"));
}

TEST_CASE("and binds more tightly than or, unless parentheses group the conditions") {
  constexpr std::string_view kPayload = R"json({"a":1,"b":2,"or":"f(x)"})json";
  CHECK(where(kPayload, "a = 1 or a = 2 and b = 3"));
  CHECK_FALSE(where(kPayload, "(a = 1 or a = 2) and b = 3"));
  CHECK(where(kPayload, "b=2 AND(a=0 OR ( a=1 ))"));
  CHECK_FALSE(where(kPayload, "a = 2 or missing = 1"));
  CHECK(where(kPayload, "a = 2 or or = f(x)"));
  CHECK(where(kPayload, "(or = 'f(x)')"));
  CHECK_FALSE(matches({.conditions = {"a = 1 or a = 2", "b = 3"}}, with_payload(kPayload)));
}

TEST_CASE("a filter searches the selected parts of a message") {
  const std::array<client::Header, 3> headers{
      {{"trace", "abc"}, {"meta", R"({"try":3})"}, {"gone", client::kNull}}};
  client::Message message = with_payload(client::kNull);
  message.key = R"({"id":7})";
  message.headers = headers;
  CHECK(matches({.texts = {"trace", "abc", "id"}}, message));
  CHECK_FALSE(matches({.texts = {"trace", "xyz"}}, message));
  CHECK_FALSE(matches({.texts = {"abc"}, .parts = *MessageParts::parse("payload,key")}, message));
  CHECK_FALSE(matches({.texts = {"id"}, .parts = *MessageParts::parse("headers")}, message));
  CHECK(matches({.conditions = {"@key.id = 7 and @header.trace = abc", "@header.meta.try > 2",
                                "@header.gone = null", "@key contains id"}},
                message));
  CHECK_FALSE(matches({.conditions = {"@header.other != abc"}}, message));
  CHECK_FALSE(matches({.key = "id"}, message));
  CHECK_FALSE(MessageParts::parse("payload,value"));
}

TEST_CASE("conditions compare fields as the manual says") {
  const std::string order = R"( {"note": "\"total\": 1 }", "inner": {"total": 2}, "total": 150.50,
    "id": 9007199254740993, "caf\u00e9": "Cr\u00e8me", "a.b": true, "none": null, "price": "19.90",
    "@timestamp": "2024-03-01T10:00:00Z", "tags": ["new", 7], "items": [{"n": 1}, {"n": 5}]})";
  for (const char* condition : {"total>100",
                                "total == 150.5",
                                "total <= 1.505e2",
                                "$.inner.total = 2",
                                ".total != x",
                                "id = 9007199254740993",
                                "id > 9007199254740992",
                                "café = Crème",
                                "café contains rè",
                                R"(café = "Cr\u00e8me")",
                                R"("a.b" = true)",
                                "none = null",
                                "price = 19.90",
                                "price > 9",
                                "@timestamp >= 2024-03-01",
                                "tags contains new",
                                "tags contains 7",
                                "items[1].n = 5",
                                "items[*].n > 4 AND items[].n < 2",
                                R"(note = '"total": 1 }')"}) {
    CHECK_MESSAGE(where(order, condition), std::string(condition));
  }
  for (const char* condition :
       {"total = 1", "total = 2", R"(total = "150.50")", "total > abc", "id = 9007199254740992",
        "missing != 1", "missing = null", "none = 'null'", "café = crème", "café > 1",
        "price = 19.9", "tags contains ne", "items[2].n > 0", "items.n = 1", "total contains 15",
        "total > 100 and id < 0"}) {
    CHECK_MESSAGE(!where(order, condition), std::string(condition));
  }
  CHECK(where(order, "café = CRÈME", true));
  CHECK(where("\xef\xbb\xbf[{\"a\":1}]", "[0].a = 1"));
  CHECK_FALSE(where(R"({"a":12)", "a = 12"));
  CHECK_FALSE(where("a = 1", "a = 1"));
}

TEST_CASE("a field is found wherever else its name occurs") {
  CHECK(where(R"({"paid":0,"idle":0,"note":"id","item":{"id":0},"id" : 1})", "id = 1"));
  CHECK(where(R"({"item":{"id":0},"\u0069d":1})", "id = 1"));
  CHECK(where(R"({"a":",",",":1})", R"("," = 1)"));
  CHECK(where(R"({"":1})", R"("" = 1)"));
  CHECK(where(R"({"ids":[0,1]})", "ids[1] = 1"));
  CHECK_FALSE(where(R"({"paid":1,"item":{"id":1},"id":0})", "id = 1"));
  std::string items;
  for (int count = 0; count < 20; ++count, items += R"({"id":0},)") {
    CHECK(where(R"({"items":[)" + items + R"({}],"id":1})", "id = 1"));
    CHECK_FALSE(where(R"({"items":[)" + items + R"({}],"id":1})", "id = 0"));
  }
}

TEST_CASE("text is found and folded at every length and position") {
  const std::uint64_t seed = andyx::test::printed_seed();
  std::mt19937_64 random(seed);
  // Each piece is followed by its lower-case form, which is longer for the last one.
  constexpr auto kPieces = std::to_array<std::pair<const char*, const char*>>(
      {{"A", "a"}, {"Z", "z"}, {"@", "@"}, {"[", "["}, {"É", "é"}, {"\xff", "\xff"}, {"Ⱥ", "ⱥ"}});
  std::string scratch;
  for (std::size_t round = 0; round < 20'000; ++round) {
    std::string text, folded;
    for (auto left = random() % 120; left > 0; --left) {
      const auto& [piece, lower] = kPieces[random() % (1 + round % kPieces.size())];
      text += piece;
      folded += lower;
    }
    std::string part = text.substr(random() % (text.size() + 1), random() % 80);
    if (!part.empty() && round % 2 == 0) part[random() % part.size()] = 'Z';
    // The vector has no spare byte at its end, so the sanitizers detect a read beyond it.
    const std::vector<char> exact(text.begin(), text.end());
    INFO(part, " in ", text);
    REQUIRE(find_bytes({exact.data(), exact.size()}, part) == text.find(part));
    REQUIRE(fold_case({exact.data(), exact.size()}, scratch) == folded);
  }
}

TEST_CASE("a condition that could be misread is rejected") {
  for (const char* condition : {"",
                                "total",
                                "total >",
                                "> 5",
                                "total => 5",
                                "total <> 5",
                                "a =~ b",
                                "a = Ann Lee",
                                "a = 1 or",
                                "(a = 1",
                                "(a = 1))",
                                "()",
                                "(((((((((a = 1)))))))))",
                                "a=1&&b=2",
                                "a=1,b=2",
                                "a = 1 and",
                                "a = \"open",
                                "a = 'open",
                                "a[x] = 1",
                                "a[1 = 1",
                                "a..b = 1",
                                "@header = 1",
                                "a = [1]",
                                "a.a.a.a.a.a.a.a.a.a.a.a.a.a.a.a.a = 1"}) {
    const auto filter = MessageFilter::create({.conditions = {condition}});
    REQUIRE_MESSAGE(!filter, std::string(condition));
    CHECK(filter.error().code == ErrorCode::kBadArgument);
  }
  CHECK_FALSE(MessageFilter::create({.texts = {std::string(1'025, 'x')}}));
  CHECK_FALSE(MessageFilter::create({.conditions = std::vector<std::string>(17, "a = 1")}));
}

TEST_CASE("numbers of any size and notation are ordered exactly") {
  const std::vector<std::vector<std::string>> ascending{{"-1e400"},
                                                        {"-9223372036854775808"},
                                                        {"-9223372036854775807"},
                                                        {"-0.5", "-5E-1"},
                                                        {"0", "-0", "0.000", "0e9"},
                                                        {"0.05", "5e-2"},
                                                        {"1", "1.0", "0.1e+1"},
                                                        {"1.01"},
                                                        {"100", "1e2"},
                                                        {"18446744073709551614"},
                                                        {"18446744073709551615"},
                                                        {"1e99999999999999999999"}};
  for (std::size_t i = 0; i < ascending.size(); ++i) {
    for (std::size_t j = 0; j < ascending.size(); ++j) {
      for (const std::string& other : ascending[j]) {
        const auto order = *DecimalText::parse(ascending[i].front()) <=> *DecimalText::parse(other);
        CHECK_MESSAGE((order == (i <=> j)), ascending[i].front(), " and ", other);
      }
    }
  }
  for (const char* text : {"", "-", "01", "1.", ".5", "+1", "1e", "1x"})
    CHECK_FALSE(DecimalText::parse(text));
}

std::string random_text(std::mt19937_64& random) {
  constexpr auto kPieces = std::to_array<const char*>(
      {"a", "b", "\\", "\"", "{", "}", "[", "]", ",", ":", " ", "\n", "é", "€", "😀", "u0041"});
  std::string text;
  for (auto left = random() % 4; left > 0; --left) text += kPieces[random() % kPieces.size()];
  return text;
}

Json random_json(std::mt19937_64& random, int depth) {
  const auto kind = depth == 0 ? 5 + random() % 2 : random() % (depth < 4 ? 7 : 5);
  if (kind == 0) return random() % 3 == 0 ? Json() : Json(random() % 2 == 0);
  if (kind == 1) return static_cast<std::int64_t>(random());
  if (kind == 2) return static_cast<double>(random() % 1'000) / 7e9;
  if (kind < 5) return random_text(random);
  Json container = kind == 5 ? Json::array() : Json::object();
  for (auto left = random() % 5; left > 0; --left) {
    if (container.is_array()) {
      container.push_back(random_json(random, depth + 1));
    } else {
      container[random_text(random)] = random_json(random, depth + 1);
    }
  }
  return container;
}

// Locates every value of `expected` below `position`. If the text is not `intact`, the values may
// differ, and the sanitizers check that nothing outside of the text is read.
void check_values(std::string_view position, const Json& expected, bool intact) {
  std::string scratch;
  const std::string_view value = json_value(position);
  const std::string decoded(json_unescape(value, scratch));
  if (intact) REQUIRE(Json::parse(value) == expected);
  if (intact && expected.is_string()) REQUIRE(decoded == '"' + expected.get<std::string>() + '"');
  if (!value.empty()) REQUIRE(position.starts_with(value));
  if (expected.is_object()) {
    for (const auto& [name, member] : expected.items())
      check_values(json_member(position, name, scratch), member, intact);
  } else if (expected.is_array()) {
    std::string_view at = json_first_element(position);
    for (const Json& element : expected) {
      check_values(at, element, intact);
      at = json_next_element(at);
    }
    if (intact) REQUIRE(at.empty());
  }
  REQUIRE(json_member(position, "absent", scratch).empty());
}

TEST_CASE("the JSON locator agrees with nlohmann-json, and survives corrupt text") {
  const std::uint64_t seed = andyx::test::printed_seed();
  std::mt19937_64 random(seed);
  for (int round = 0; round < 2'000; ++round) {
    const Json document = random_json(random, 0);
    std::string text = document.dump(round % 3 - 1, ' ', round % 2 == 0);
    INFO(text);
    check_values(json_root(text), document, true);
    text.replace(random() % text.size(), random() % 3, random_text(random));
    if (round % 4 == 0) text.resize(random() % (text.size() + 1));
    const std::vector<char> exact(text.begin(), text.end());  // has no spare byte at its end
    const Json changed = Json::parse(text, nullptr, false);
    check_values(json_root({exact.data(), exact.size()}),
                 changed.is_discarded() ? document : changed, false);
  }
}

}  // namespace
}  // namespace andyx::tools::message_filter_test
