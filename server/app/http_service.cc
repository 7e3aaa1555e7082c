#include "server/app/http_service.h"

#include <utility>

#include "server/base/log.h"
#include "server/http/listener/http_door.h"

namespace andyx::server {

Result<std::unique_ptr<HttpService>> HttpService::start(Node& node, HealthListener* listener,
                                                        std::shared_ptr<const Image> image) {
  if (listener == nullptr) return nullptr;
  auto loop = net::Loop::create();
  if (!loop) return std::unexpected(loop.error());
  std::unique_ptr<HttpService> service(new HttpService(
      *listener, std::make_unique<BrokerLoop>(node, node.config.cores, std::move(*loop))));
  net::Promise<Status> opened;
  http::HttpDoor* door = nullptr;
  service->loop_->net_loop().post([&, core = service->loop_.get()] {
    auto made = std::make_unique<http::HttpDoor>(*core, *service->gateway_,
                                                 net::is_loopback(listener->address()));
    door = made.get();
    core->add_door(std::move(made));
    opened.set(core->open_partitions(std::move(image)));  // it has none
  });
  if (auto ready = opened.get(); !ready) return std::unexpected(ready.error());
  listener->forward_to([door, needs_tls = node.config.tls.required](net::LooseConnection loose) {
    door->loop().net_loop().post([door, needs_tls, loose = std::move(loose)]() mutable {
      door->adopt(std::move(loose), needs_tls);
    });
  });
  log::info("serving HTTP", {{"listen", listener->address().text()}});
  return service;
}

HttpService::HttpService(HealthListener& listener, std::unique_ptr<BrokerLoop> loop)
    : listener_(listener),
      loop_(std::move(loop)),
      gateway_(std::make_unique<http::Gateway>(loop_->node(), *loop_)),
      thread_("andyx-http", [core = loop_.get()] {
        http::come_later();
        core->run();
      }) {}

HttpService::~HttpService() { stop(); }

void HttpService::image(std::shared_ptr<const Image> image) {
  loop_->net_loop().post([core = loop_.get(), image = std::move(image)]() mutable {
    core->apply_image(std::move(image));
  });
}

void HttpService::take_no_more() {
  listener_.forward_to({});
  loop_->net_loop().post([core = loop_.get()] { core->drain([] {}); });
}

void HttpService::stop() {
  if (!thread_.joinable()) return;
  listener_.forward_to({});
  gateway_->close();  // what is under way is answered
  loop_->stop();
  thread_.join();
}

}  // namespace andyx::server
