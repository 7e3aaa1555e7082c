// How command lines are declared, the same in every tool: CLI11 with our words, times and exit
// statuses. Included by the argument parsers only (CLI11 is a heavy header). Functions throw
// CLI::ParseError inside CLI11's parse; run_parser turns that into an exit status.
#pragma once

#include <CLI/CLI.hpp>
#include <charconv>
#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "andyx/client.h"
#include "clients/text/choices.h"
#include "clients/text/cluster_time.h"
#include "clients/text/time_text.h"
#include "protocol/base/command_line.h"
#include "protocol/base/size_text.h"
#include "protocol/net/loop.h"
#include "tools/common/credentials.h"
#include "tools/common/exit_status.h"

namespace andyx::tools {

inline constexpr const char* kDefaultServer = "127.0.0.1:6540";

// Wraps the descriptions of options so that --help fits in 100 columns.
class WrappingFormatter final : public CLI::Formatter {
 public:
  std::string make_option_desc(const CLI::Option* option) const override {
    const std::size_t width = 100 - get_column_width();
    std::string text = option->get_description();
    for (std::size_t line = 0; text.size() - line > width;) {
      const std::size_t space = text.rfind(' ', line + width);
      if (space == std::string::npos || space < line) break;
      text[space] = '\n';
      line = space + 1;
    }
    return text;
  }

  std::string make_subcommand(const CLI::App* command) const override {
    std::string line = "  " + command->get_name() + ' ';
    line.resize(std::max(line.size(), get_column_width()), ' ');
    return line + command->get_description() + '\n';
  }

  // Omits CLI11's own sentence about required options; the description of a group states the rule.
  std::string make_description(const CLI::App* app) const override {
    if (app->get_require_option_min() == 0) return CLI::Formatter::make_description(app);
    return app->get_description() + '\n';
  }
};

inline void add_tls_options(CLI::App& app, client::TlsOptions& tls) {
  app.add_flag("--tls", tls.enabled, "Connect with TLS")->envname("ANDYX_TLS");
  app.add_option("--tls-ca", tls.ca_file,
                 "PEM file of the CA that signed the server certificates (default: the system's "
                 "CAs). Implies --tls")
      ->each([&tls](const std::string&) { tls.enabled = true; })
      ->envname("ANDYX_TLS_CA")
      ->type_name("FILE");
  app.add_option("--tls-cert", tls.certificate_file,
                 "PEM file of the client certificate, if the server requires one")
      ->envname("ANDYX_TLS_CERT")
      ->type_name("FILE");
  app.add_option("--tls-key", tls.key_file, "PEM file of the client certificate's private key")
      ->envname("ANDYX_TLS_KEY")
      ->type_name("FILE");
}

inline void add_credential_options(CLI::App& app, client::Credentials& given) {
  app.add_option("--user", given.user, "Authenticate as this user (Env:ANDYX_USER)")
      ->type_name("NAME");
  app.add_option("--password-file", given.password_file,
                 "Read the password from this file instead of prompting for it "
                 "(Env:ANDYX_PASSWORD_FILE, or the password in ANDYX_PASSWORD)")
      ->type_name("FILE");
  CLI::Option* token =
      app.add_option("--token", given.token,
                     "Authenticate with this token instead of a user (Env:ANDYX_TOKEN)")
          ->type_name("KEY:SECRET");
  app.add_option("--token-file", given.token_file,
                 "Read the token from this file (Env:ANDYX_TOKEN_FILE)")
      ->type_name("FILE")
      ->excludes(token);
}

// An option whose value is one of `choices`; `target` is the enumeration or an optional of it, and
// must outlive the parser.
template <typename Enum, typename Target>
CLI::Option* add_choice(CLI::App& app, const std::string& name, Target& target,
                        const Choices<Enum>& choices, const std::string& what) {
  const auto set = [&target, &choices, name](const CLI::results_t& words) {
    const auto found = choices.value_of(words.back());
    if (!found) {
      throw CLI::ValidationError(name, "'" + words.back() + "' is not one of " + choices.words() +
                                           choices.hint_for(words.back()));
    }
    target = *found;
    return true;
  };
  return app.add_option(name, set, what)->type_name(choices.words())->expected(1);
}

// An option that `parse(text, now)` understands: a TIME or a position.
template <typename Value>
CLI::Option* add_parsed(CLI::App& app, const std::string& name, std::optional<Value>& target,
                        Result<Value> (*parse)(std::string_view, TimeUs), const std::string& type,
                        const std::string& what) {
  const auto set = [&target, parse, name](const CLI::results_t& words) {
    const Result<Value> value = parse(words.back(), cluster_time_us());
    if (!value) throw CLI::ValidationError(name, value.error().message);
    target = *value;
    return true;
  };
  return app.add_option(name, set, what)->type_name(type)->expected(1);
}

// An option that is a whole number from `least` to `most`; `target` is an unsigned type or an
// optional of one. (CLI11's own conversion takes -1 for 2^64 - 1.)
template <typename Number, typename Target>
CLI::Option* add_number(CLI::App& app, const std::string& name, Target& target,
                        const std::string& type, const std::string& what,
                        std::type_identity_t<Number> least = 0,
                        std::type_identity_t<Number> most = std::numeric_limits<Number>::max()) {
  const auto set = [&target, name, least, most](const CLI::results_t& words) {
    const std::string& word = words.back();
    Number value = 0;
    const auto [end, error] = std::from_chars(word.data(), word.data() + word.size(), value);
    if (error != std::errc{} || end != word.data() + word.size() || value < least || value > most) {
      throw CLI::ValidationError(name, "'" + word + "' is not an integer from " +
                                           std::to_string(least) + " to " + std::to_string(most));
    }
    target = value;
    return true;
  };
  return app.add_option(name, set, what)->type_name(type)->expected(1);
}

// Adds an option for an amount that `parse` converts to a number of `unit`, from `least` to `most`.
template <typename Number, typename Target>
CLI::Option* add_with_unit(CLI::App& app, const std::string& name, Target& target,
                           Result<std::int64_t> (*parse)(std::string_view), const char* unit,
                           const std::string& what, Number least, Number most) {
  const auto set = [&target, name, parse, unit, least, most](const CLI::results_t& words) {
    const Result<std::int64_t> value = parse(words.back());
    if (!value) throw CLI::ValidationError(name, value.error().message);
    if (std::cmp_less(*value, least) || std::cmp_greater(*value, most)) {
      throw CLI::ValidationError(name, "'" + words.back() + "' is outside the range from " +
                                           std::to_string(least) + " to " + std::to_string(most) +
                                           ' ' + unit);
    }
    target = static_cast<Number>(*value);
    return true;
  };
  return app.add_option(name, set, what)->expected(1);
}

// Adds an option for a duration such as 30s or 1h30m. A number without a unit, the target and the
// bounds are in milliseconds.
template <typename Number, typename Target>
CLI::Option* add_duration(
    CLI::App& app, const std::string& name, Target& target_ms, const std::string& what,
    std::type_identity_t<Number> least_ms = 0,
    std::type_identity_t<Number> most_ms = std::numeric_limits<Number>::max()) {
  return add_with_unit(app, name, target_ms, &parse_duration_ms, "milliseconds", what, least_ms,
                       most_ms)
      ->type_name("DURATION");
}

// Adds an option for a size such as 10MB or 512KiB. A number without a unit, the target and the
// bounds are in bytes.
template <typename Number, typename Target>
CLI::Option* add_size(CLI::App& app, const std::string& name, Target& target_bytes,
                      const std::string& what, std::type_identity_t<Number> least = 0,
                      std::type_identity_t<Number> most = std::numeric_limits<Number>::max()) {
  return add_with_unit(app, name, target_bytes, &parse_bytes, "bytes", what, least, most)
      ->type_name("SIZE");
}

// Adds an option for a whole number that may be negative.
inline CLI::Option* add_integer(CLI::App& app, const std::string& name, std::int32_t& target,
                                const std::string& type, const std::string& what) {
  const auto set = [&target, name](const CLI::results_t& words) {
    const std::string& word = words.back();
    const auto [end, error] = std::from_chars(word.data(), word.data() + word.size(), target);
    if (error != std::errc{} || end != word.data() + word.size())
      throw CLI::ValidationError(name, "'" + word + "' is not an integer");
    return true;
  };
  return app.add_option(name, set, what)->type_name(type)->expected(1);
}

inline void print_warnings(const CLI::App& app, const std::vector<std::string>& warnings) {
  for (const std::string& warning : warnings)
    std::cerr << app.get_name() << ": warning: " << warning << '\n';
}

// Parses; prints help, version or what is wrong. Empty: go on. Else the status to exit with.
inline std::optional<ExitStatus> run_parser(CLI::App& app, int argc, const char* const* argv) {
  try {
    print_warnings(app, parse_command_line(app, argc, argv));
    return std::nullopt;
  } catch (const CLI::ParseError& error) {
    return app.exit(error) == 0 ? kDone : kWrongUsage;
  }
}

}  // namespace andyx::tools
