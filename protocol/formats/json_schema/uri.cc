#include "protocol/formats/json_schema/uri.h"

#include <algorithm>
#include <charconv>

#include "protocol/text/encodings.h"

namespace andyx::formats::json_schema {
namespace {

std::size_t scheme_bytes(std::string_view uri) {
  const std::size_t at = uri.find_first_of(":/?");
  return at < uri.size() && uri[at] == ':' ? at + 1 : 0;
}

std::size_t path_offset(std::string_view uri) {
  const std::size_t at = scheme_bytes(uri);
  return uri.substr(at).starts_with("//") ? std::min(uri.find('/', at + 2), uri.size()) : at;
}

std::string without_dot_segments(std::string_view uri) {
  std::string out(uri.substr(0, path_offset(uri)));
  uri.remove_prefix(out.size());
  if (take_prefix(uri, "/")) out += '/';
  std::vector<std::size_t> starts;
  while (!uri.empty()) {
    const std::string_view segment = uri.substr(0, std::min(uri.find('/'), uri.size()) + 1);
    uri.remove_prefix(segment.size());
    if (segment == "../" && !starts.empty()) {
      out.resize(starts.back());
      starts.pop_back();
    } else if (segment != "./") {
      if (segment != "../") starts.push_back(out.size());
      out += segment;
    }
  }
  return out;
}

std::optional<Value> find_item(Value array, std::string_view digits, Budget& budget) {
  std::size_t index = SIZE_MAX;
  if (std::from_chars(digits.begin(), digits.end(), index).ptr != digits.end() ||
      index >= array.size())
    return std::nullopt;
  budget.spend(index);
  Value item = array.begin();
  for (; index > 0; --index) ++item;
  return item;
}

}  // namespace

Uri::Uri(std::string_view text) : location(text.substr(0, text.find('#'))) {
  text.remove_prefix(std::min(location.size() + 1, text.size()));
  fragment = percent_decoded(text);
}

std::string resolve_location(std::string_view base, std::string_view location) {
  if (scheme_bytes(location) > 0) return without_dot_segments(location);
  std::string out(base.substr(0, base.find('?')));
  const std::size_t scheme = scheme_bytes(out), path = path_offset(out);
  if (path > scheme && path == out.size()) out += '/';
  if (location.starts_with('/'))
    out.resize(location.starts_with("//") ? scheme : path);
  else if (!location.starts_with('?'))
    out.resize(std::max(path, out.rfind('/') + 1));
  return without_dot_segments(out.append(location));
}

std::optional<Value> follow_pointer(Value root, std::string_view pointer, Budget& budget) {
  std::optional<Value> value = root;
  while (value && take_prefix(pointer, "/")) {
    std::string name;
    while (!pointer.empty() && pointer.front() != '/') {
      name += pointer.starts_with("~1") ? '/' : pointer.front();
      if (!take_prefix(pointer, "~0") && !take_prefix(pointer, "~1")) pointer.remove_prefix(1);
    }
    value = value->kind() == Kind::kArray ? find_item(*value, name, budget) : value->find(name);
  }
  return value;
}

}  // namespace andyx::formats::json_schema
