// andyx-server with the example line protocol as a third frontend, on the loopback port LINE_PORT.
#include <cstdio>
#include <cstdlib>
#include <future>

#include "server/app/server.h"
#include "server/broker/loop/core_loop.h"
#include "tests/server/api/line_protocol.h"

int main(int argc, char** argv) {
  using namespace andyx;
  const char* const port = std::getenv("LINE_PORT");
  auto parsed = server::parse_config(argc, argv);
  if (parsed.exit_code || port == nullptr) return 1;
  net::prepare_process();
  const auto started = server::Server::start(std::move(parsed.config));
  if (!started) return 1;
  server::CoreLoop& loop = *(*started)->node().loops.front();
  std::promise<bool> listening;
  loop.net_loop().post([&] {
    auto door = server::test::open_line_door(
        loop, {"127.0.0.1", static_cast<std::uint16_t>(std::stoi(port))});
    const bool opened = door != nullptr;
    if (opened) broker_of(loop).add_door(std::move(door));
    listening.set_value(opened);
  });
  if (!listening.get_future().get()) return 1;
  (*started)->watch_signals();
  std::printf("andyx-server ready on %s\n", (*started)->address().text().c_str());
  std::fflush(stdout);
  (*started)->wait_for_end();
  return (*started)->stop() ? 0 : 1;
}
