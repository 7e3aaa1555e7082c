#include "tools/cli/schema/remedy.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>

#include "protocol/formats/json.h"
#include "protocol/text/lookalikes.h"

namespace andyx::cli {
namespace {

constexpr std::string_view kSchemaBlanks = " \t\n";

bool reports_line(std::string_view message, std::size_t line) {
  return message.contains(fmt::format("line {},", line));
}

// Returns true if the reported line has a closing bracket that follows a comma.
bool reports_trailing_comma(std::string_view text, std::string_view message) {
  std::size_t line = 1;
  char previous = 0;
  for (const char next : text) {
    if (previous == ',' && (next == '}' || next == ']') && reports_line(message, line)) return true;
    if (next == '\n') ++line;
    if (!kSchemaBlanks.contains(next)) previous = next;
  }
  return false;
}

// Returns the type of Avro that the message quotes in another spelling, or an empty string.
std::string misspelled_avro_type(std::string_view message) {
  const std::size_t start = message.find('\'') + 1;
  std::string name;
  for (const unsigned char c : message.substr(start, message.find('\'', start) - start)) {
    if (c != ' ' && c != '.') name += static_cast<char>(std::tolower(c));
  }
  if (name == "integer") return "int";
  if (name == "bool") return "boolean";
  for (const char* type : {"null", "boolean", "int", "long", "float", "double", "bytes", "string",
                           "record", "enum", "array", "map", "fixed"}) {
    if (name == type) return name;
  }
  return {};
}

}  // namespace

std::string invalid_schema_remedy(formats::SchemaType type, std::string_view text, const Json& file,
                                  const Error& error) {
  const std::string_view message = error.message;
  const std::string_view start =
      text.substr(std::min(text.size(), text.find_first_not_of(kSchemaBlanks)));
  if (start.empty()) return "The file is empty, so check its path and the program that wrote it.";
  if (start.starts_with("```")) return "Remove the Markdown fence (```) around the schema.";
  if (const auto found = find_lookalike(text, "//"); found && reports_line(message, found->line))
    return fmt::format("Line {} contains {}, so retype it.", found->line, found->name);
  if (type != formats::SchemaType::kProtobuf && file.is_null()) {
    const bool has_c_comment = start.starts_with("//") || start.starts_with("/*");
    if (start.starts_with('#') || (has_c_comment && type == formats::SchemaType::kJson))
      return "Remove the comment at the start of the file, because JSON does not allow comments.";
    if (reports_trailing_comma(text, message))
      return "Remove the comma before the closing bracket, because JSON does not allow it.";
  }
  const std::string kind = text_member(file, "type");
  if (type == formats::SchemaType::kJson &&
      (kind == "record" || kind == "enum" || kind == "fixed" || kind == "map" || file.is_array() ||
       file.is_string()))
    return "The file looks like an Avro schema, so pass --type avro.";
  if (error.cause == ErrorCause::kReferenceMissing) {
    const std::string meant =
        type == formats::SchemaType::kAvro ? misspelled_avro_type(message) : "";
    return (meant.empty() ? ""
                          : fmt::format("If you mean Avro's own type, write \"{}\". ", meant)) +
           "If another file defines it, register that file first, and pass --reference NAME=SUBJECT:latest.";
  }
  return "Correct the file or the arguments, and run the command again.";
}

}  // namespace andyx::cli
