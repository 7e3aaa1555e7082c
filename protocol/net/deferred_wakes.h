// While an object of this class exists, a task that its thread posts to a sleeping loop does not
// wake that loop yet. Each such loop is woken once when the object is destroyed. Otherwise, it
// would run the first task, fall asleep, and be woken again for the next one.
//
// Any thread. Objects can be nested, and the thread must not wait for another one meanwhile.
#pragma once

#include <memory>

namespace andyx::net {

class Doorbell;

class DeferredWakes {
 public:
  DeferredWakes();
  ~DeferredWakes();
  DeferredWakes(const DeferredWakes&) = delete;
  DeferredWakes& operator=(const DeferredWakes&) = delete;

  // Rings the doorbell, or leaves that to this thread's outermost object if there is one.
  static void ring(std::shared_ptr<const Doorbell> doorbell);
};

}  // namespace andyx::net
