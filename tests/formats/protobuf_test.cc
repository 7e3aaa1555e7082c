#include <doctest/doctest.h>
#include <fmt/format.h>
#include <string>
#include <string_view>
#include <utility>
#include <vector>
#include "protocol/formats/schema.h"
#include "protocol/text/encodings.h"

namespace andyx::formats::protobuf_test {
namespace {

using namespace std::string_literals;
using Imports = std::vector<Dependency>;

std::string proto3(const std::string& text) { return "syntax = 'proto3'; " + text; }

std::string times(int count, std::string_view pattern) {
  std::string text;
  for (int i = 1; i <= count; ++i) text += fmt::format(fmt::runtime(pattern), i, i + 1);
  return text;
}

SchemaPointer parsed(std::string_view text, const Imports& imports = {}) {
  const auto schema = parse_protobuf({SchemaType::kProtobuf, text, imports});
  REQUIRE_MESSAGE(schema.has_value(), (schema ? "" : schema.error().message));
  return *schema;
}

template <typename T>
void check_fails(const Result<T>& result, const std::string& part,
                 ErrorCode code = ErrorCode::kSchemaViolation) {
  CAPTURE(part);
  REQUIRE_FALSE(result.has_value());
  CHECK(result.error().code == code);
  CHECK_MESSAGE(result.error().message.contains(part), result.error().message);
}

void check_invalid(std::string_view text, const std::string& part, const Imports& imports = {}) {
  check_fails(parse_protobuf({SchemaType::kProtobuf, text, imports}), part,
              ErrorCode::kBadArgument);
}

std::string decoded(const SchemaPointer& schema, const Body& body) {
  std::string json = "stale";
  const auto status = schema->decode(body, json);
  return status ? json : status.error().message;
}

std::string round_trip(const SchemaPointer& schema, std::string_view json) {
  const auto bytes = schema->encode(json, "");
  return bytes ? decoded(schema, {*bytes}) : bytes.error().message;
}

TEST_CASE("protobuf: text, normalized text and descriptor have one identity") {
  for (
      const std::string& text :
      {proto3(
           "// A comment\r\npackage a.b;\r\nmessage M { optional int32 a_b = 1 [json_name = 'x']; }"),
       proto3(R"(import "confluent/meta.proto"; message M { message A {} map<int32, A> m = 1;
        message B {} oneof o { string s = 2 [(confluent.field_meta) = {doc: "é" tags: ["a", "b"]
        params: {key: "k" value: "v"}}]; } reserved 5 to max; reserved "old"; }
        service S { rpc R(stream M) returns (M) { option deprecated = true; } })"),
       R"(message M { extend M { optional group X = 10 {} } message A {} extensions 10 to 20;
        oneof o { group G = 1 { required bytes b = 1 [default = "\0\"\377"]; } }
        optional double d = 2 [default = -inf]; optional E e = 3 [default = B]; }
        enum E { option allow_alias = true; A = -1; B = -1; reserved 4 to max; })"s,
       proto3(R"(message M { repeated AEntry a = 1; map<bool, M> b = 2;
        message AEntry { option map_entry = true; string key = 1; M value = 2; } })")}) {
    const auto schema = parsed(text);
    CHECK(schema->text() == text);
    CHECK(parsed(schema->normalized_text())->serialized() == schema->serialized());
    CHECK(parsed(schema->serialized())->identity() == schema->identity());
    CHECK(parsed(parsed(schema->serialized())->text())->identity() == schema->identity());
  }
}

TEST_CASE("protobuf: the values of options count for the identity, and their spelling does not") {
  const auto with = [](const std::string& options) {
    return parsed(
               proto3(
                   "import 'confluent/meta.proto'; package confluent; message M { int32 a_b = 1 [" +
                   options + "]; }"))
        ->identity();
  };
  CHECK(with("(field_meta).tags = 't', (field_meta).doc = 'd', json_name = 'aB'") ==
        with("(field_meta) = {doc: 'd' tags: 't'}, debug_redact = true"));
  CHECK(with("(field_meta).doc = 'd'") != with("(field_meta).doc = 'e'"));
}

TEST_CASE("protobuf: known imports work with and without a reference") {
  const std::string text = proto3(R"(import "google/type/date.proto";
    import "confluent/types/decimal.proto"; import "google/protobuf/api.proto";
    message M { google.type.Date d = 1; confluent.type.Decimal n = 2; })");
  CHECK(round_trip(parsed(text), R"({"d":{"day":3}})") == R"({"d":{"year":0,"month":0,"day":3}})");
  const auto date = parsed(proto3("package google.type; message Date { int32 own = 1; }"));
  CHECK(round_trip(parsed(text, {{"google/type/date.proto", date->serialized()},
                                 {"google/protobuf/api.proto", "package google.protobuf;"}}),
                   R"({"d":{}})") == R"({"d":{"own":0}})");
  for (const char* name : {"calendar_period", "color", "datetime", "dayofweek", "decimal", "expr",
                           "fraction", "interval", "latlng", "localized_text", "money", "month",
                           "phone_number", "postal_address", "quaternion", "timeofday"})
    parsed(fmt::format("import 'google/type/{}.proto';", name));
}

TEST_CASE("protobuf: an invalid schema is rejected with the cause") {
  check_invalid("", "empty");
  check_invalid("AAAA", "Base64");
  check_invalid("\nmessage {", "line 2");
  check_invalid("message M { optional Absent a = 1; }", "M.a");
  check_invalid("/* new */ edition = '2023';", "editions are not");
  check_invalid(to_base64("b\010editions"), "editions are not");
  check_invalid("import 'absent.proto'; message M { optional A a = 1; }", "absent.proto");
  check_invalid("import 'a';", "cycle", {{"a", "import 'a';"}});
}

TEST_CASE("protobuf: what only Confluent accepts can be used") {
  const Imports money = {{"money.proto", "package shop; message Money { optional int64 c = 1; }"}};
  const std::pair<std::string, std::string> cases[] = {
      {"message M { string a = 1 [(validate.rules).string.min_len = 1]; }", R"({"a":"x"})"},
      {"import 'gogo.proto'; option new_option = {[a.b/c] {}}; message M {}", "{}"},
      {"import 'confluent/meta.proto'; message M { bool a = 1 [(confluent.field_meta).tags = ['A', 'B']]; }",
       R"({"a":true})"},
      {"message M { google.protobuf.Duration d = 1; .google.type.Month m = 2; }",
       R"({"d":"5s","m":"MAY"})"},
      {"import 'shop/money.proto'; message M { shop.Money m = 1; }", R"({"m":{"c":5}})"},
      {"message M { bool userid = 1; bool userId = 2; bool user_id = 3; }",
       R"({"userid":false,"userId":true,"user_id":false})"},
      {"message M { A a = 1; B b = 2; } enum A { X = 0; Y = 1; } enum B { Y = 0; X = 1; }",
       R"({"a":"X","b":"X"})"}};
  for (const auto& [text, json] : cases) {
    const auto schema = parsed(proto3(text), money);
    CHECK(schema->normalized_text() == proto3(text));
    CHECK(parsed("/**/ " + proto3(text), money)->identity() == schema->identity());
    CHECK(round_trip(schema, json) == json);
    CHECK(round_trip(parsed(schema->serialized(), money), json) == json);
  }
  CHECK(parsed("option (o) = [1];")->identity() != parsed("option (o) = [2];")->identity());
  check_invalid(proto3("message M { bool a = 1; bool a = 2; }"), "M.a");
}

TEST_CASE("protobuf: declarations nest as deeply as in protoc") {
  parsed(times(31, "message M {{") + std::string(31, '}'));
  check_invalid(times(32, "message M {{") + std::string(32, '}'), "31 levels");
}

TEST_CASE("protobuf: a schema cannot exhaust or abort the library") {
  const std::string option =
      "import 'google/protobuf/descriptor.proto'; extend google.protobuf.FileOptions { optional M1 o = 5000; }";
  check_invalid(times(10'000, "message M {{ > "), "nested");
  check_invalid("option (o) = {" + times(10'000, "m <"), "nested");
  check_invalid("option (o)" + times(10'000, ".(m)") + " = 1;", "nested");
  check_invalid("message " + std::string(600, 'M') + " {}", "name");
  check_invalid("message M { reserved 1" + times(5'000, ",1") + "; }", "too many");
  check_invalid("message M { extensions 1" + times(5'000, ",1") + " [(o) = 1]; }", "too many");
  check_invalid(option + "option (o) = {m {key: 1}}; message M1 { map<float, bool> m = 1; }",
                "M1.m");
  check_invalid(option + "option (o) = {}; message M601 {}" +
                    times(600, "message M{} {{ optional M{} m = 1; }}"),
                "custom options");
  parsed(proto3("message M {" + times(15'000, "string field_{0} = {0};") + "}"));
}

TEST_CASE("protobuf: values survive encoding and decoding") {
  const auto schema = parsed(proto3(R"(message M { int32 a_b = 1; sint64 s = 2; fixed64 u = 3;
    repeated float f = 4; bytes b = 5; map<bool, string> m = 6; repeated E e = 7;
    optional bool o = 8; M next = 9; } enum E { Z = 0; })"));
  const std::string json = R"({"a_b":-1,"s":-9223372036854775808,"u":18446744073709551615,)"
                           R"("f":[0.1,"NaN","-Infinity",3.4028235e+38,-0.0],"b":"/w==",)"
                           R"("m":{"true":"é\n"},"e":["Z",7],"o":false})";
  CHECK(round_trip(schema, json) == json);
  CHECK(round_trip(schema, "{}") == R"({"a_b":0,"s":0,"u":0,"f":[],"b":"","m":{},"e":[]})");
  CHECK(schema->encode(R"({"s":"-2","aB":1.0,"u":0,"next":null})", "").value() == "\0\10\1\20\3"s);
  check_fails(schema->encode(R"({"next":{"typo":1}})", ""), "M.next: the field 'typo'");
  check_fails(schema->encode(R"({"a_b":2147483648})", ""), "M.a_b");
  check_fails(schema->encode(R"({"a_b":1,"aB":1})", ""), "a_b");
  check_fails(schema->encode(R"({"f":[1e39]})", ""), "M.f");
  check_fails(schema->encode(R"({"e":["Y"]})", ""), "M.e");
}

TEST_CASE("protobuf: well-known types have their own JSON forms") {
  const auto schema = parsed(proto3(R"(package google.protobuf;
    import "google/protobuf/struct.proto"; import "google/protobuf/timestamp.proto";
    import "google/protobuf/duration.proto"; import "google/protobuf/wrappers.proto";
    message M { Timestamp t = 1; Duration d = 2; Int64Value i = 3; Value v = 4; })"));
  for (const char* json : {R"({"t":"1969-01-31T12:00:00.250Z","d":"-0.500s","i":0,"v":null})",
                           R"({"t":{"seconds":1,"nanos":-1},"v":{"k":[1,"s",true,null,{}]}})"})
    CHECK(round_trip(schema, json) == json);
  check_fails(schema->encode(R"({"t":"noon"})", ""), "M.t");
  check_fails(schema->encode(R"({"d":"99999999999999999999s"})", ""), "M.d");
}

TEST_CASE("protobuf: proto2 has groups, defaults, extensions, required fields and closed enums") {
  const auto schema = parsed(R"(message M { repeated group G = 1 { required E e = 1; }
    optional sint32 d = 2 [default = -4]; extensions 9; }
    extend M { optional bool x = 9; } enum E { A = 1; })");
  CHECK(round_trip(schema, R"({"g":[{"e":1}],"[x]":true})") ==
        R"({"g":[{"e":"A"}],"d":-4,"[x]":true})");
  check_fails(schema->encode(R"({"g":[{}]})", ""), "M.g.e");
  check_fails(schema->validate({"\0\13\10\2\14"s}), "M.g.e");
  check_fails(schema->validate({"\0\13\10\1"s}), "M.g");
}

TEST_CASE("protobuf: repeated occurrences merge, and violations name the field") {
  const auto schema =
      parsed(proto3("message M { oneof o { M m = 1; string s = 2; } repeated int32 r = 3; }"));
  CHECK(decoded(schema, {"\0\12\2\30\1\22\0\12\2\30\2\12\3\32\1\3"s}) ==
        R"({"m":{"r":[2,3]},"r":[]})");
  check_fails(schema->validate({"\0\12\2\40\1"s}), "M.m: field number 4");
  check_fails(schema->validate({"\0\12\3\22\1\377"s}), "M.m.s");
  check_fails(schema->validate({"\0\20\1"s}), "M.s");
  check_fails(schema->validate({"\0\22\5a"s}), "M.s");
  check_fails(schema->encode(R"({"m":{},"s":""})", ""), "oneof");
}

TEST_CASE("protobuf: only an order that has a meaning counts for the identity") {
  const auto of = [](const std::string& body) {
    return parsed("message M {" + body + "}")->identity();
  };
  CHECK(of("oneof o { M a=1; M b=2; } map<bool, M> c=3; message N {} map<bool, M> d=4;") ==
        of("map<bool, M> d=4; map<bool, M> c=3; oneof o { M b=2; M a=1; } message N {}"));
  CHECK(of("enum E { A=0; B=1; C=2; } enum F { D=0; } reserved 1, 5;") ==
        of("reserved 5, 1; enum F { D=0; } enum E { A=0; C=2; B=1; }"));
  CHECK(of("enum E { A=0; B=1; }") != of("enum E { B=1; A=0; }"));
  CHECK(of("message A {} message B {}") != of("message B {} message A {}"));
  CHECK(of("optional group G=1 {}") != of("optional G g=1; message G {}"));
  CHECK(of("oneof o { M a=1; M b=2; }") != of("oneof o { M a=1; } optional M b=2;"));
}

TEST_CASE("protobuf: decoding skips unknown fields that are well formed") {
  const auto schema = parsed(proto3("message M { int32 a = 1; map<int32, int32> m = 2; }"));
  const std::string payload = "\0\30\1\31abcdefgh\32\1x\33\10\7\34\35abcd\10\5\22\4\30\1\20\2"s;
  CHECK(decoded(schema, {payload}) == R"({"a":5,"m":{"0":2}})");
  check_fails(schema->validate({payload}), "field number 3");
  std::string json;
  for (const std::string& bad : {"\0\0"s, "\32\5x"s, "\33"s, "\34"s, "\36abcdefgh"s})
    check_fails(schema->decode({'\0' + bad}, json), "M: ");
  check_fails(schema->decode({'\0' + std::string(1'000, '\33')}, json), "nested");
  CHECK(decoded(parsed("message M { optional E e=1; } enum E { A=1; }"), {"\0\10\2"s}) ==
        R"({"e":2})");
}

TEST_CASE("protobuf: a single public import provides the messages") {
  const Imports imports = {{"i", "package p; message A {} message B { optional int32 b = 1; }"}};
  const auto schema = parsed(parsed("import public 'i';", imports)->serialized(), imports);
  CHECK(schema->text().contains("import public"));
  CHECK(decoded(schema, {"\2\2\10\1"}) == R"({"b":1})");
  for (const char* name : {"B", "p.B"}) CHECK(schema->encode("{}", name).value() == "\2\2");
  for (const char* text : {"import 'i';", "import public 'i'; enum E { Z = 0; }"})
    check_fails(parsed(text, imports)->validate({"\2\2"}), "index");
}

TEST_CASE("protobuf: a message after a map is never decoded as another one") {
  const std::string nested = "message A { int32 a = 1; } message B { int32 b = 1; int32 c = 2; } }";
  const auto implied = parsed(proto3("message M { map<bool, M> m = 1;" + nested));
  const auto declared = parsed(proto3(R"(message M { repeated MEntry m = 1;
    message MEntry { option map_entry = true; bool key = 1; M value = 2; })" +
                                      nested));
  CHECK(implied->identity() != declared->identity());
  for (const auto& schema : {implied, declared})
    CHECK(parsed(parsed(schema->serialized())->text())->identity() == schema->identity());
  CHECK(decoded(declared, {"\4\0\2"s}) == R"({"a":0})");
  check_fails(declared->validate({"\4\0\0"s}), "index");

  // Java's serializer does not count the entries if it normalizes.
  for (const auto& schema :
       {implied, parsed(implied->normalized_text()), parsed(declared->normalized_text())}) {
    CHECK(schema->identity() == implied->identity());
    CHECK(decoded(schema, {"\4\0\0\10\5"s}) == R"({"a":5})");
    CHECK(decoded(schema, {"\4\0\2\20\5"s}) == R"({"b":0,"c":5})");
    CHECK(decoded(schema, {"\4\0\4\10\5"s}) == R"({"b":5,"c":0})");
    CHECK(decoded(schema, {"\4\0\2\10\5"s}).contains("ambiguous: it can be 'M.B' or 'M.A'"));
    CHECK(schema->validate({"\4\0\2\10\5"s}));
    check_fails(schema->validate({"\4\0\2\30\5"s}), "field number 3");
    check_fails(schema->validate({"\4\0\6"s}), "index");
  }
  const auto distinct = parsed(proto3(
      "message M { map<bool, M> m = 1; message A { int32 a = 1; } message B { bytes b = 1; } }"));
  CHECK(distinct->validate({"\4\0\2\10\5"s}));
  CHECK(decoded(distinct, {"\4\0\2\10\5"s}) == R"({"a":5})");
}

TEST_CASE("protobuf: texts that share an id agree on the meanings of the indexes") {
  const std::string map = "map<string, string> m = 1;";
  const std::string nested = "message A { int64 refund = 1; } message B { int64 charge = 1; }";
  const auto first = parsed(proto3("message O {" + map + nested + "}"));
  const auto last = parsed(proto3("message O {" + nested + map + "}"));
  REQUIRE(first->identity() == last->identity());
  for (const auto& schema : {first, last}) {
    CHECK(decoded(schema, {"\4\0\0\10\5"s}) == R"({"refund":5})");
    CHECK(decoded(schema, {"\4\0\2\10\5"s}).contains("ambiguous"));
    CHECK(decoded(schema, {"\4\0\4\10\5"s}) == R"({"charge":5})");
  }
  const auto without_map = parsed(proto3("message O {" + nested + "}"));
  CHECK(decoded(without_map, {"\4\0\2\10\5"s}) == R"({"charge":5})");
}

TEST_CASE("protobuf: an unknown field does not turn a message into its neighbor") {
  const auto schema = parsed(proto3(R"(message O { map<string, string> m = 1;
    message A { int64 refund = 1; string why = 2; } message B { int64 charge = 1; } })"));
  CHECK(decoded(schema, {"\4\0\2\10\5\22\1x"s}).contains("ambiguous"));
  CHECK(decoded(schema, {"\4\0\4\10\5\22\1x"s}) == R"({"charge":5})");
}

TEST_CASE("protobuf: an id without a body is not a message") {
  const auto schema = parsed(proto3("message P { int64 total = 1; }"));
  CHECK(decoded(schema, {""}).contains("missing or truncated"));
  check_fails(schema->validate({""}), "missing or truncated");
}

TEST_CASE(
    "protobuf: a payload without indexes is decoded if only one message fits, but is invalid") {
  const auto schema = parsed(
      proto3("message A { int32 a = 1; string s = 2; } message B { int32 b = 1; bool t = 3; }"));
  CHECK(decoded(schema, {"\10\5\22\1x"}) == R"({"a":5,"s":"x"})");
  CHECK(decoded(schema, {"\30\1"}) == R"({"b":0,"t":true})");
  CHECK(decoded(schema, {"\10\5"}).contains("ambiguous"));
  CHECK(decoded(schema, {"\40\5"}).contains("index"));
  check_fails(schema->validate({"\10\5\22\1x"}), "kafkajs");
}

TEST_CASE("protobuf: message indexes select a message from the payload or a header") {
  const auto schema = parsed(proto3(
      "package p; message A {} message B { map<bool, A> m = 1; message C { int32 c = 1; } }"));
  CHECK(schema->encode("{}", "p.B.C").value() == "\4\2\0"s);
  CHECK(schema->encode("{}", "B").value() == "\2\2");
  CHECK(decoded(schema, {"\4\2\0\10\1"s}) == R"({"c":1})");
  CHECK(decoded(schema, {"\10\1", "\4\2\0"s}) == R"({"c":1})");
  for (const char* bytes : {"", "\1", "\2\4", "\4\2"})
    check_fails(schema->validate({bytes}), "index");
  check_fails(schema->encode("{}", "B.MEntry"), "B.MEntry");
}

TEST_CASE("protobuf: the depth and the decoded size of a value are limited") {
  const auto wide = parsed(proto3("message M { repeated M m = 1;" +
                                  times(100, "bool " + std::string(200, 'b') + "{} = {};") + "}"));
  const std::string payload = '\0' + times(1'000, "\12\0"s);
  CHECK(wide->validate({payload}).has_value());
  std::string json;
  check_fails(wide->decode({payload}, json), "limit");

  const auto deep = parsed(proto3("message M { M m = 1; }"));
  json = times(99, R"({{"m":)") + "{}" + std::string(99, '}');
  CHECK(round_trip(deep, json) == json);
  check_fails(deep->encode(R"({"m":)" + json + "}", ""), "nested");
  const std::string inner = deep->encode(json, "").value().substr(1);
  const std::string prefix{0, '\12', static_cast<char>(inner.size() | 0x80U),
                           static_cast<char>(inner.size() >> 7U)};
  check_fails(deep->validate({prefix + inner}), "nested");
}

TEST_CASE("protobuf: an incompatible change names the field") {
  struct Change {
    std::string writer, reader, culprit;
  };
  const Change changes[] = {
      {"optional int32 a=1; optional M m=2;", "optional bool b=1; repeated M m=2;", ""},
      {"optional E a=1; enum E { A=0; }", "optional uint64 a=1; message N {}", ""},
      {"optional string a=1; map<bool, M> m=2;", "repeated bytes a=1;", ""},
      {"map<int32, M> a=1;", "map<int64, M> b=1;", ""},
      {"optional M a=1;", "oneof o { M a=1; M b=2; }", ""},
      {"oneof o { M a=1; M b=2; }", "oneof p { M a=1; } optional M b=2;", ""},
      {"oneof o { M a=1; }", "", ""},
      {"required E a=1; enum E { A=0; }", "required E a=1; enum E { A=0; B=1; }", ""},
      {"required E a=1; enum E { A=0; B=1; }", "required E a=1; enum E { A=0; }", "M.a"},
      {"required int32 a=1;", "required E a=1; enum E { A=0; }", "M.a"},
      {"optional bytes a=1;", "extensions 1; extend M { optional M a=1; }", "M.a"},
      {"extensions 1; extend M { optional bytes a=1; }", "optional M a=1;", "M.a"},
      {"message N {}", "", "M.N"},
      {"optional int32 a=1;", "optional sint32 a=1;", "M.a"},
      {"repeated int32 a=1;", "optional int32 a=1;", "M.a"},
      {"optional M a=1;", "optional bytes a=1;", "M.a"},
      {"optional M a=1;", "optional N a=1; message N {}", "M.a"},
      {"map<bool, float> a=1;", "map<bool, double> a=1;", "M.a"},
      {"", "required bool a=1;", "M.a"},
      {"required bool a=1;", "", "M.a"},
      {"optional bool a=1;", "required bool a=1;", "M.a"},
      {"optional M a=1; optional M b=2;", "oneof o { M a=1; M b=2; }", "M.b"},
      {"oneof o { M a=1; } optional M b=2;", "oneof o { M a=1; M b=2; }", "M.b"},
      {"oneof o { M a=1; M b=2; }", "oneof o { M a=1; }", "M.b"},
  };
  for (const Change& change : changes) {
    INFO(change.writer, " -> ", change.reader);
    const auto reader = parsed("message M {" + change.reader + "}");
    const auto writer = parsed("message M {" + change.writer + "}");
    for (const bool writer_is_newer : {false, true}) {
      std::string culprits;
      for (const std::string& reason : reader->reasons_not_to_read(*writer, writer_is_newer))
        culprits += reason.substr(0, reason.find(':'));
      CHECK(culprits == change.culprit);
    }
  }
}

TEST_CASE("protobuf: a proto3 string cannot read bytes") {
  const auto text = parsed(proto3("message M { string a = 1; }"));
  const auto bytes = parsed(proto3("message M { bytes a = 1; }"));
  CHECK(bytes->reasons_not_to_read(*text, false).empty());
  CHECK(text->reasons_not_to_read(*bytes, false).size() == 1);
}

TEST_CASE("protobuf: the comparison covers packages and imported types") {
  CHECK(parsed("package a; message M {}")
            ->reasons_not_to_read(*parsed("message M {}"), false)
            .size() == 1);
  const std::string text = "import 'i'; message M { optional I i = 1; }";
  const auto reader =
      parsed(text, {{"i", "message I {" + times(30, "optional bool f{0}={0};") + "}"}});
  const auto writer =
      parsed(text, {{"i", "message I {" + times(30, "optional I f{0}={0};") + "}"}});
  const auto reasons = reader->reasons_not_to_read(*writer, false);
  REQUIRE(reasons.size() == kMaxReasons);
  CHECK(reasons[0].starts_with("I.f1:"));
}

}  // namespace
}  // namespace andyx::formats::protobuf_test
