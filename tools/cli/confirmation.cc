#include "tools/cli/confirmation.h"

#include <unistd.h>

#include <cctype>
#include <cstdio>
#include <fstream>
#include <iostream>

#include "protocol/base/escaped_text.h"

namespace andyx::cli {
namespace {

std::string cluster_line(Session& session) {
  std::string line = "Cluster: " + session.options.server;
  if (!session.options.profile.empty()) line += ", profile " + session.options.profile;
  // The user may lack the permission for this request; the address must do then.
  if (const auto node = session.client.admin().node_status()) line += ", id " + node->cluster_id;
  return line + '\n';
}

bool ask_yes_or_no(const std::string& question) {
  // The question must be visible even if standard error is redirected.
  std::ofstream terminal("/dev/tty");
  std::ostream& out = terminal ? terminal : std::cerr;
  out << escape_lines(question) << " [y/N] " << std::flush;
  std::string line;
  if (!std::getline(std::cin, line)) out << std::endl;
  std::string word;
  for (const char letter : line) {
    const auto byte = static_cast<unsigned char>(letter);
    if (std::isspace(byte) == 0) word += static_cast<char>(std::tolower(byte));
  }
  return word == "y" || word == "yes";
}

}  // namespace

bool should_confirm(const Session& session) {
  // tcgetpgrp fails unless standard input is the controlling terminal.
  return !session.options.yes && ::getpgrp() == ::getpid() &&
         ::tcgetpgrp(STDIN_FILENO) == ::getpid();
}

Outcome run_confirmed(Session& session, const Consequences& consequences,
                      const std::function<Outcome()>& action) {
  if (!should_confirm(session)) return action();
  const Result<std::string> text = consequences();
  if (!text) return std::unexpected(text.error());
  if (text->empty() || ask_yes_or_no(cluster_line(session) + *text + "Continue?")) return action();
  std::fputs("andyx-cli: canceled; nothing was changed\n", stderr);
  return tools::kWrongUsage;
}

Outcome run_confirmed(Session& session, const std::string& consequences,
                      const std::function<Outcome()>& action) {
  return run_confirmed(session, Consequences([&] { return consequences; }), action);
}

}  // namespace andyx::cli
