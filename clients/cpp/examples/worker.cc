// Runs the jobs of a queue, four at a time, until SIGINT or SIGTERM.
//   andyx_example_worker HOST:PORT TOPIC SUBSCRIPTION
#include <csignal>
#include <cstdio>
#include <stop_token>
#include <string>
#include <thread>

#include "andyx/client.h"

namespace {

using namespace andyx::client;

int complain(const andyx::Error& error) {
  std::fprintf(stderr, "%s: %s\n  %s\n", std::string(error.name()).c_str(), error.message.c_str(),
               std::string(error.remedy()).c_str());
  return 1;
}

// A handler that takes longer should stop when its token is requested.
Outcome print_job(Job& job, const std::stop_token& /*cancelled*/) {
  if (job.payload.empty()) return Outcome::reject("the job is empty");
  if (std::printf("%s\n", job.payload.c_str()) < 0 || std::fflush(stdout) != 0)
    return Outcome::retry("cannot write to standard output");
  return Outcome::done();
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 4) {
    std::fprintf(stderr, "usage: %s HOST:PORT TOPIC SUBSCRIPTION\n", argv[0]);
    return 1;
  }
  // A signal handler must not call request_stop(), so a thread waits for the signals. Block them
  // before any other thread starts.
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGINT);
  sigaddset(&signals, SIGTERM);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  std::stop_source shutdown;
  std::thread([signals, shutdown]() mutable {
    int received = 0;
    sigwait(&signals, &received);
    shutdown.request_stop();
  }).detach();

  auto client = Client::connect({.servers = {argv[1]}});
  if (!client) return complain(client.error());
  const andyx::Status worked =
      client->work({.topic = argv[2], .subscription = argv[3], .concurrency = 4},
                   shutdown.get_token(), print_job);
  return worked ? 0 : complain(worked.error());
}
