// Splits a file of JSON objects into messages for `produce --input jsonl`. One thread.
#pragma once

#include "tools/cli/produce_arguments.h"
#include "tools/cli/produce_text.h"

namespace andyx::cli {

// Returns a reader of consecutive objects, or of the objects in one array. An object on one line is
// returned byte for byte; a longer one loses the white space between its tokens. `command` must
// outlive the reader.
RecordReader jsonl_records(TextInput input, const Produce& command);

}  // namespace andyx::cli
