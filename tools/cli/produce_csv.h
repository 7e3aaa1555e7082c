// Turns the rows of a CSV file into JSON objects for `produce --input csv`. One thread.
#pragma once

#include "tools/cli/produce_arguments.h"
#include "tools/cli/produce_text.h"

namespace andyx::cli {

// Returns a reader that finds the headings, and rejects rows that do not fit them or that look like
// units or totals. `command` must outlive it.
RecordReader csv_records(TextInput input, const Produce& command, InputNote note);

}  // namespace andyx::cli
