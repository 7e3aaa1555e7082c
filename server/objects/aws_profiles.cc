#include "server/objects/aws_profiles.h"

#include <fmt/core.h>

#include <cstdlib>
#include <fstream>
#include <sstream>

#include "protocol/base/try.h"
#include "server/objects/store_support.h"

namespace andyx::server::objects {
namespace {

constexpr std::streamsize kMaxFileBytes = 256 << 10;
constexpr std::string_view kUtf8Mark = "\xEF\xBB\xBF";  // the byte order mark

// Returns the name in a section such as `profile 'my name'`, or an empty string.
std::string profile_of_section(const std::string& section) {
  const std::size_t space = section.find_first_of(" \t");
  if (space == std::string::npos || section.substr(0, space) != "profile") return {};
  const std::string name = trim(section.substr(space));
  const bool is_quoted = name.size() > 1 && name.front() == name.back() &&
                         (name.front() == '"' || name.front() == '\'');
  return is_quoted ? name.substr(1, name.size() - 2) : name;
}

}  // namespace

std::string Profile::get(const std::string& key) const {
  const auto found = values.find(key);
  return found == values.end() ? "" : found->second;
}

std::string Profile::setting(const char* variable_name, const std::string& key) const {
  return variable(variable_name, get(key));
}

std::string selected_profile() { return variable("AWS_PROFILE", "default"); }

Result<Profile> read_profile(const std::string& path, const std::string& name) {
  const auto text = read_text(path);
  ANDYX_TRY(text);
  Profile profile{name};
  std::istringstream lines(*text);
  bool is_selected = false;
  // The lines that are indented below `s3 =` are not settings of the profile itself.
  std::size_t group_indent = std::string::npos;
  for (std::string line; std::getline(lines, line);) {
    if (line.starts_with(kUtf8Mark)) line.erase(0, kUtf8Mark.size());
    const std::size_t indent = line.find_first_not_of(" \t");
    line = trim(line);
    if (line.starts_with('#') || line.starts_with(';')) continue;
    if (line.starts_with('[')) {
      const std::string section = trim(line.substr(1, line.find(']') - 1));
      is_selected = section == name || profile_of_section(section) == name;
      if (is_selected) profile.file = path;
      group_indent = std::string::npos;
      continue;
    }
    const std::size_t separator = line.find_first_of("=:");
    if (!is_selected || separator == std::string::npos || indent > group_indent) continue;
    const std::string key = trim(line.substr(0, separator));
    const std::string value = trim(line.substr(separator + 1));
    group_indent = value.empty() ? indent : std::string::npos;
    if (value.empty()) continue;
    profile.values[in_lower_case(key)] = value;
  }
  return profile;
}

Profile read_shared_profile(const std::string& name) {
  const std::string folder = variable("HOME") + "/.aws/";
  Profile merged{name};
  for (const auto& path : {variable("AWS_CONFIG_FILE", folder + "config"),
                           variable("AWS_SHARED_CREDENTIALS_FILE", folder + "credentials")}) {
    const auto profile = read_profile(path, name);
    if (!profile || !profile->exists()) continue;
    // The parts of one set of credentials must come from the same file.
    if (profile->values.contains("aws_access_key_id"))
      for (const char* key : {"aws_access_key_id", "aws_secret_access_key", "aws_session_token"})
        merged.values.erase(key);
    if (!merged.values.contains("aws_access_key_id")) merged.file = path;
    for (const auto& [key, value] : profile->values) merged.values[key] = value;
  }
  return merged;
}

std::string variable(const char* name, const std::string& fallback) {
  const char* value = std::getenv(name);
  return value != nullptr && *value != '\0' ? value : fallback;
}

bool is_true(const std::string& value) { return in_lower_case(value) == "true"; }

std::string in_lower_case(std::string text) {
  for (char& c : text)
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  return text;
}

std::string trim(const std::string& text) {
  const auto first = text.find_first_not_of(" \t\r\n");
  return first == std::string::npos
             ? ""
             : text.substr(first, text.find_last_not_of(" \t\r\n") - first + 1);
}

Result<std::string> read_text(const std::string& path) {
  std::string text(kMaxFileBytes, '\0');
  std::ifstream file(path);
  if (file.read(text.data(), kMaxFileBytes)) return refusal(path + " is too large");
  if (!file.eof())
    return refusal(fmt::format("cannot read {}: {}", path, std::generic_category().message(errno)));
  text.resize(file.gcount());
  return trim(text);
}

}  // namespace andyx::server::objects
