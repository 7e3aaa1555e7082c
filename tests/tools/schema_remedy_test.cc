#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "protocol/formats/json.h"
#include "tools/cli/schema/remedy.h"

namespace andyx::cli {
namespace {

TEST_CASE("the remedy for a rejected schema file names the cause") {
  using enum formats::SchemaType;
  struct RejectedFile {
    formats::SchemaType type;
    std::string text, message, remedy;
  };
  const std::string line_2 = "invalid JSON at line 2, column 1: expected a value";
  const std::string unknown = " is unknown; define it before you use it, or add a reference";
  for (const RejectedFile& file : std::vector<RejectedFile>{
           {kJson, "// an order\n{}", line_2, "Remove the comment"},
           {kAvro, " \n", line_2, "The file is empty"},
           {kAvro, "```json\n\"int\"\n```", line_2, "Remove the Markdown fence"},
           {kAvro, "{\n\u00A0\"type\": \"int\"}", line_2, "Line 2 contains a no-break space"},
           {kJson, "{\n\u201Ctype\u201D: 1}", line_2, "Line 2 contains typographic quotes"},
           {kJson, "{\n\"a\\\"\u00A0\": x}", line_2, "Correct the file"},
           {kJson, "{\"type\": \"object\",\n}", line_2, "Remove the comma"},
           {kProtobuf, "// \u00A0\nmessage\u00A0A {}", "line 2, column 8", "Line 2 contains"},
           {kAvro, "\"Integer\"", "the type 'Integer'" + unknown, "If you mean Avro's own type"},
           {kJson, R"({"$ref": "item.json"})", "", "If another file defines it"},
           {kProtobuf, R"(import "item.proto"; message A { optional Item item = 1; })", "",
            "If another file defines it"},
           {kAvro, "\"Item\"", "the type 'Item'" + unknown, "If another file defines it"}}) {
    const Json json = formats::parse_json(file.text, formats::kMaxNesting).value_or(Json());
    const auto parsed = formats::parse_schema({file.type, file.text, {}});
    const Error error{.message = file.message,
                      .cause = parsed ? ErrorCause::kUnspecified : parsed.error().cause};
    const std::string remedy = invalid_schema_remedy(file.type, file.text, json, error);
    INFO(file.text, ": ", remedy);
    CHECK(remedy.starts_with(file.remedy));
  }
}

}  // namespace
}  // namespace andyx::cli
