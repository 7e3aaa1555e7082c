// Splits CSV text into rows and cells, and recognizes the separator. One thread.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tools/cli/produce_text.h"

namespace andyx::cli {

struct CsvRow {
  std::vector<std::string> cells;
  std::uint64_t line = 0, last_line = 0;  // they differ if a cell contains a line break
};

// Reads the next row that has a value, and returns false at the end. Quoting follows RFC 4180, but
// spaces around a cell are removed, and a quote inside an unquoted cell is an ordinary character.
// With `literal`, it reads as Python's csv module does, and skips only empty lines.
Result<bool> read_csv_row(TextInput& input, char separator, CsvRow& row, bool literal = false);

// Returns the first rows, up to the first error, without consuming them.
std::vector<CsvRow> sample_csv_rows(TextInput& input, char separator);

// Returns the most frequent number of cells, the earliest if there is a tie, or 0 without rows.
std::size_t usual_width(const std::vector<CsvRow>& rows);

// Returns the separator that divides the most rows evenly, without consuming input.
char detect_separator(TextInput& input, const InputNote& note);

}  // namespace andyx::cli
