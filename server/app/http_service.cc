#include "server/app/http_service.h"

#include <pthread.h>

#include <future>
#include <limits>
#include <optional>
#include <utility>

#include "server/base/log.h"
#include "server/http/http_door.h"

namespace andyx::server {
namespace {

constexpr std::uint32_t kPortAbove = 2'000;

// `listen`: of the native protocol, where it really listens. Empty: there is no such port.
std::optional<net::Address> default_address(const net::Address& listen) {
  const std::uint32_t port = listen.port + kPortAbove;
  if (port > std::numeric_limits<std::uint16_t>::max()) return std::nullopt;
  return net::Address{net::is_loopback(listen) ? listen.host : "127.0.0.1",
                      static_cast<std::uint16_t>(port)};
}

}  // namespace

Result<std::unique_ptr<HttpService>> HttpService::start(Node& node,
                                                        std::shared_ptr<const Image> image) {
  const HttpConfig& config = node.config.http;
  if (!config.on) return nullptr;
  const bool by_default = config.listen.host.empty();
  const auto address = by_default ? default_address(node.address) : config.listen;
  auto claim =
      address ? net::claim_address(*address)
              : fail(ErrorCode::kBadArgument, "the --listen port plus 2000 is not a valid port");
  if (!claim && by_default) {
    log::info(
        "HTTP is disabled because its default address is unavailable; set --http-listen to "
        "another address, or to off",
        {{"message", claim.error().message}});
    return nullptr;
  }
  if (!claim) {
    Error error = claim.error();
    error.message.insert(0, "--http-listen: ");
    return std::unexpected(std::move(error));
  }
  auto loop = net::Loop::create();
  if (!loop) return std::unexpected(loop.error());
  const net::Address at = claim->address();
  std::unique_ptr<HttpService> service(new HttpService(
      std::move(*claim), std::make_unique<CoreLoop>(node, node.config.cores, std::move(*loop))));
  std::promise<Status> listening;
  service->loop_->net_loop().post([&, core = service->loop_.get()] {
    auto door = std::make_unique<http::HttpDoor>(*core, *service->gateway_, net::is_loopback(at));
    Status ready = core->open_partitions(std::move(image));  // it has none
    if (ready) ready = door->listen(at, node.config.tls.required);
    core->add_door(std::move(door));
    listening.set_value(std::move(ready));
  });
  if (auto ready = listening.get_future().get(); !ready) return std::unexpected(ready.error());
  log::info("serving HTTP", {{"listen", at.text()}});
  return service;
}

HttpService::HttpService(net::AddressClaim claim, std::unique_ptr<CoreLoop> loop)
    : claim_(std::move(claim)),
      loop_(std::move(loop)),
      gateway_(std::make_unique<http::Gateway>(loop_->node(), *loop_)),
      thread_([core = loop_.get()] {
        http::come_later();
        core->run();
      }) {
  pthread_setname_np(thread_.native_handle(), "andyx-http");
}

HttpService::~HttpService() { stop(); }

void HttpService::image(std::shared_ptr<const Image> image) {
  loop_->net_loop().post([core = loop_.get(), image = std::move(image)]() mutable {
    core->apply_image(std::move(image));
  });
}

void HttpService::take_no_more() {
  loop_->net_loop().post([core = loop_.get()] { core->drain([] {}); });
}

void HttpService::stop() {
  if (!thread_.joinable()) return;
  gateway_->close();  // what is under way is answered
  loop_->stop();
  thread_.join();
}

}  // namespace andyx::server
