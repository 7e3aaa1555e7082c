#include "clients/cpp/src/inner_client.h"

#include <utility>

#include "clients/cpp/src/consumer_impl.h"
#include "clients/cpp/src/producer_impl.h"

namespace andyx::client {

Result<Client> InnerClient::connect(const ClientOptions& options, net::OpenEnd open) {
  // Warnings concern the remote caller and must not appear on the server's standard error.
  ClientOptions quiet = options;
  if (!quiet.on_warning) quiet.on_warning = [](const Warning&) {};
  auto impl = ClientImpl::start(quiet, std::move(open));
  if (!impl) return std::unexpected(impl.error());
  return Client(std::move(*impl));
}

void InnerClient::open(const Client& client, ProducerOptions options, OnProducer done) {
  ProducerImpl::open(client.impl_, std::move(options), [done = std::move(done)](auto impl) {
    if (!impl) return done(std::unexpected(impl.error()));
    done(std::make_shared<Producer>(Producer(std::move(*impl))));
  });
}

void InnerClient::open(const Client& client, ConsumerOptions options, OnConsumer done) {
  ConsumerImpl::open(client.impl_, std::move(options), [done = std::move(done)](auto impl) {
    if (!impl) return done(std::unexpected(impl.error()));
    done(std::make_shared<Consumer>(Consumer(std::move(*impl))));
  });
}

std::shared_ptr<const ClusterClock> InnerClient::clock(const Client& client) {
  return client.impl_->cluster_clock();
}

bool InnerClient::try_post(const Client& client, net::Task task) {
  return client.impl_->loop().try_post(std::move(task));
}

std::optional<Error> InnerClient::ended(const Consumer& consumer) {
  return consumer.impl_->ended();
}

void InnerClient::leave_to_others(Consumer& consumer) { consumer.impl_->leave_to_others(); }

}  // namespace andyx::client
