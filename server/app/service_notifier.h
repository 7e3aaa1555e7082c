// Reports the state of the process to systemd, as sd_notify(3) describes. It does nothing unless
// NOTIFY_SOCKET is set. It lives as long as main(), whose thread calls it, and has a thread that
// sends the periodic messages.
#pragma once

#include <chrono>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <string>
#include <thread>

namespace andyx::server {

class ServiceNotifier {
 public:
  // Extends the start timeout and feeds the watchdog until ready() is called, because a recovery or
  // the wait for other nodes can take any time. The watchdog is already armed during a start if the
  // process has restarted itself after a disk fault.
  ServiceNotifier();
  ~ServiceNotifier();

  // Reports that the node is serving. From now on, the watchdog is fed only if `is_responsive`,
  // which is called on the notifier's thread and must not block, returns true.
  void ready(const std::string& address, std::function<bool()> is_responsive);
  // Stops feeding the watchdog and calling `is_responsive`. Reports a shutdown unless the process
  // is `restarting`, because systemd would then wait for it to exit.
  void stopping(bool restarting);

 private:
  void send(const std::string& message) const;
  void run();
  void stop_thread();

  const std::string socket_path_;
  const std::chrono::microseconds interval_;
  int fd_ = -1;  // stays open, so that running out of files does not starve the watchdog
  std::mutex mutex_;
  std::condition_variable wake_;
  std::function<bool()> is_responsive_;  // empty while the node starts
  bool stopped_ = false;
  std::thread thread_;
};

}  // namespace andyx::server
