// Takes URLs apart in the same way as the requests of HttpClient do. Pure; any thread.
#pragma once

#include <optional>
#include <string>

namespace andyx::net {

struct Url {
  std::string scheme, host, port, path;  // The port is empty if it is the default.

  // Accepts http:// and https:// without a user, and drops the query.
  static std::optional<Url> parse(const std::string& text);
  std::string authority() const { return port.empty() ? host : host + ":" + port; }
  std::string origin() const { return scheme + "://" + authority(); }
  bool is_loopback() const;
};

// A URL of any scheme that may have a user and a password, which are decoded here.
struct UrlWithLogin {
  std::string scheme, host, user, password;
  std::string without_login;

  static std::optional<UrlWithLogin> parse(const std::string& text);
};

// Returns whether both URLs are valid and have the same scheme, host and port.
bool same_origin(const std::string& url, const std::string& other);

}  // namespace andyx::net
