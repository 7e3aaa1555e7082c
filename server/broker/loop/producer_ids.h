// Ids for new producers, which a node has reserved before they are asked for: a producer is opened
// without the controller, also after a restart. Which of them may have been given out is on the
// disk before the first of them is.
//
// Any thread.
#pragma once

#include <mutex>
#include <vector>

#include "protocol/base/ids.h"
#include "server/runtime/done.h"
#include "storage/storage_shard.h"

namespace andyx::server {

class Controller;
class ReadPool;

class ProducerIds {
 public:
  // Goes on with what the disk has of them, and reserves more. Blocks. All of it outlives this, and
  // what the controller answers.
  //
  // The disk may be a restored backup whose ids have been used since. They therefore serve only
  // while there is no controller.
  void start(Controller& controller, storage::StorageShard& shard, ReadPool& pool,
             bool has_controller = true);
  // At once, as long as there are some.
  void take(Done<ProducerId> done);

 private:
  void reserve();
  void reserved(const Result<ProducerId>& first);
  void mark();
  void marked(ProducerId to, ProducerId end, const Status& status);
  void serve(const Status& status);

  Controller* controller_ = nullptr;
  storage::StorageShard* shard_ = nullptr;
  ReadPool* pool_ = nullptr;
  std::mutex mutex_;
  // From next_ on they are free; below marked_ they are used, as the disk has it.
  ProducerId next_ = 0, marked_ = 0, end_ = 0;
  bool reserving_ = false, marking_ = false;
  bool is_inherited_ = true;   // the ids are from an earlier process
  bool awaits_fresh_ = false;  // those ids are held back until the controller has responded
  std::vector<Done<ProducerId>> waiting_;
};

}  // namespace andyx::server
