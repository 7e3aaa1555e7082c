// The threads that read from the disk, so that no loop ever waits for it. Owned by the server.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <vector>

#include "protocol/net/threads.h"

namespace andyx::storage {
class BackgroundBudget;
}

namespace andyx::server {

class ReadPool {
 public:
  using Job = std::move_only_function<void()>;

  // Returns the size of a node's pool. A disk needs many reads in flight, even with few cores, but
  // each thread can hold a decompressed batch that the memory governor does not know yet.
  static unsigned default_threads(unsigned cores, std::uint64_t memory_limit_bytes);

  // `max_queued`: jobs of each priority waiting at once; more are refused. The jobs from submit()
  // reduce `budget`, which must outlive the pool.
  ReadPool(unsigned threads, std::size_t max_queued, const char* thread_name = "andyx-read",
           storage::BackgroundBudget* budget = nullptr);
  ~ReadPool() { stop(); }
  void stop();  // runs what is queued, then joins; nothing more is taken

  // Any thread. False when the queue is full or the pool stops: `job` is then still the caller's.
  bool submit(Job&& job);
  // The same for a read of about `bytes`. Those above kMaxSmallReadBytes get at most three quarters
  // of the threads, and take turns with the other jobs, so that a replay does not delay a lookup.
  bool submit_read(std::size_t bytes, Job&& job);
  // The same for a job that is charged to the budget, and so does not reduce it.
  bool submit_paced(Job&& job);
  // The same for work that no client waits for. It gets at most a quarter of the threads, and
  // while other jobs are queued, one turn after every kMaxOvertakes of them.
  bool submit_background(Job&& job);
  storage::BackgroundBudget* budget() const { return budget_; }  // may be null
  static constexpr unsigned kMaxOvertakes = 16;
  static constexpr std::size_t kMaxSmallReadBytes = std::size_t{64} << 10;

 private:
  struct Queued {
    Job job;
    bool is_load = false;  // for the budget
  };
  struct Queue {
    unsigned max_running = 0;
    unsigned max_overtakes = 0;  // by the jobs of more urgent queues, before each of its turns
    std::deque<Queued> jobs{};
    unsigned running = 0, overtakes = 0;

    bool may_start() const { return !jobs.empty() && running < max_running; }
  };

  bool push(Queue& queue, Job&& job, bool is_load);
  Queue* next_queue();
  void work(net::Condition& wake);

  storage::BackgroundBudget* const budget_;
  std::mutex mutex_;
  std::vector<net::Condition> wakes_;  // one for each thread
  // The last thread to become idle is woken first, so a light load uses few stacks and heaps.
  std::vector<net::Condition*> idle_;
  Queue foreground_, bulk_, background_;
  std::size_t max_queued_;
  bool stopping_ = false;
  std::vector<net::Thread> threads_;
};

}  // namespace andyx::server
