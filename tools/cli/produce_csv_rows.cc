#include "tools/cli/produce_csv_rows.h"

#include <algorithm>
#include <string_view>

#include "protocol/base/limits.h"

namespace andyx::cli {
namespace {

constexpr std::size_t kSampleRows = 100;
constexpr std::size_t kMaxCsvColumns = 16'384;  // as in Excel

// Reads the cells of one row.
class CellScanner {
 public:
  CellScanner(TextInput& input, char separator, bool literal)
      : input_(input),
        separator_(static_cast<unsigned char>(separator)),
        line_(input.line()),
        literal_(literal) {}

  // Reads a cell, up to but not including the separator or line end.
  Status read(std::string& cell) {
    skip_spaces();
    if (input_.peek() == '"') {
      if (Status quoted = read_quoted(cell); !quoted || !literal_) return quoted;
    }
    while (!at_cell_end()) {
      if (++bytes_ > limits::kMaxMessageBytes) return too_long();
      cell += static_cast<char>(input_.get());
    }
    if (!literal_) cell.erase(cell.find_last_not_of(' ') + 1);
    return {};
  }

 private:
  bool at_cell_end() {
    const int c = input_.peek();
    return c == separator_ || c == '\n' || c == '\r' || c == TextInput::kEnd;
  }

  void skip_spaces() {
    while (!literal_ && separator_ != ' ' && input_.peek() == ' ') input_.get();
  }

  Status read_quoted(std::string& cell) {
    const std::uint64_t opened = input_.line();
    input_.get();
    for (int c = input_.get(); c != '"' || input_.peek() == '"'; c = input_.get()) {
      if (c == TextInput::kEnd) {
        if (literal_ || !input_.status()) return input_.status();
        return line_error(opened, "a cell starts with a quote that is never closed",
                          "Add the closing quote, and check that the file is complete.");
      }
      if (c == '"') input_.get();
      if (++bytes_ > limits::kMaxMessageBytes) return too_long();
      cell += static_cast<char>(c);
    }
    skip_spaces();
    if (literal_ || at_cell_end()) return {};
    return line_error(
        opened, "text follows the closing quote of the cell " + excerpt(cell),
        R"(Write a quote inside a quoted cell as "", not as " or \". )"
        "If the separator is wrong, pass --separator. To keep the text, pass --literal.");
  }

  std::unexpected<Error> too_long() const {
    return line_error(
        line_, "the row is longer than " + std::to_string(limits::kMaxMessageBytes) + " bytes",
        "Check this row for a quote that is not closed.");
  }

  TextInput& input_;
  int separator_;
  std::uint64_t line_;
  bool literal_;
  std::size_t bytes_ = 0;
};

std::size_t count_rows_of_width(const std::vector<CsvRow>& rows, std::size_t width) {
  return static_cast<std::size_t>(
      std::ranges::count(rows, width, [](const CsvRow& row) { return row.cells.size(); }));
}

}  // namespace

Result<bool> read_csv_row(TextInput& input, char separator, CsvRow& row, bool literal) {
  do {
    input.skip_to_content(literal);
    if (input.peek() == TextInput::kEnd && input.status()) return false;
    row.cells.clear();
    row.line = input.line();
    CellScanner scanner(input, separator, literal);
    int end = 0;
    do {
      if (row.cells.size() == kMaxCsvColumns) {
        return line_error(row.line,
                          "the row has more than " + std::to_string(kMaxCsvColumns) + " cells",
                          "Check that the input is CSV and has line ends.");
      }
      if (Status read = scanner.read(row.cells.emplace_back()); !read)
        return std::unexpected(read.error());
      row.last_line = input.line();
      end = input.get();
    } while (end == static_cast<unsigned char>(separator));
    if (end == TextInput::kEnd && !input.status()) return std::unexpected(input.status().error());
    if (literal) return true;
    if (end == TextInput::kEnd && row.cells.back() == "\x1A")
      row.cells.back().clear();  // DOS end of file
    if (!std::ranges::all_of(row.cells, &std::string::empty)) return true;
  } while (input.peek() != TextInput::kEnd || !input.status());
  return false;
}

std::vector<CsvRow> sample_csv_rows(TextInput& input, char separator) {
  TextInput sample = input.sample(kSampleRows);
  std::vector<CsvRow> rows;
  CsvRow row;
  while (rows.size() < kSampleRows && read_csv_row(sample, separator, row).value_or(false))
    rows.push_back(row);
  return rows;
}

std::size_t usual_width(const std::vector<CsvRow>& rows) {
  const auto usual = std::ranges::max_element(
      rows, {}, [&rows](const CsvRow& row) { return count_rows_of_width(rows, row.cells.size()); });
  return usual == rows.end() ? 0 : usual->cells.size();
}

char detect_separator(TextInput& input, const InputNote& note) {
  TextInput sample = input.sample(kSampleRows);
  char best = ',';
  std::size_t best_rows = 0, best_width = 0;
  bool has_rival = false;
  for (const char separator : {',', ';', '\t', '|'}) {
    std::vector<CsvRow> rows = sample_csv_rows(sample, separator);
    std::erase_if(rows, [](const CsvRow& row) { return row.cells.size() == 1; });
    const std::size_t width = usual_width(rows), even_rows = count_rows_of_width(rows, width);
    if (even_rows == 0 || even_rows < best_rows) continue;
    has_rival = even_rows == best_rows;
    if (has_rival && width < best_width) continue;
    best = separator;
    best_rows = even_rows;
    best_width = width;
  }
  if (has_rival)
    note("warning: several separators fit; if it is not " + excerpt({&best, 1}) +
         ", pass --separator");
  return best;
}

}  // namespace andyx::cli
