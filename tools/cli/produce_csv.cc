#include "tools/cli/produce_csv.h"

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>
#include <set>
#include <span>

#include "clients/text/json_text.h"
#include "clients/text/show_text.h"
#include "tools/cli/produce_csv_rows.h"

namespace andyx::cli {
namespace {

using Cells = std::vector<std::string>;

// ---- What cells and rows look like. These tests never change a value.

bool equals_ignoring_case(std::string_view a, std::string_view b) {
  const auto lower = [](char c) { return c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c; };
  return std::ranges::equal(a, b, {}, lower, lower);
}

bool is_one_of_words(std::string_view cell, std::span<const std::string_view> words) {
  return std::ranges::any_of(
      words, [cell](std::string_view word) { return equals_ignoring_case(cell, word); });
}

// Returns true for a number, an amount, a date or a time in any common notation.
bool looks_numeric(std::string_view cell) {
  const std::size_t digit = cell.find_first_of("0123456789");
  return digit != std::string_view::npos && digit <= cell.find_first_not_of("+-($.€£") &&
         cell.find_first_not_of("0123456789+-.,:/()%$' eETZ€£\u00A0", digit) ==
             std::string_view::npos;
}

// Returns true for what is hardly ever a heading: a number, a Boolean, an address or a UUID.
bool looks_like_value(std::string_view cell) {
  const std::size_t at = cell.find('@', 1);
  const bool is_email = at != std::string_view::npos && cell.substr(at).contains('.');
  const bool is_hex = cell.size() >= 16 &&
                      cell.find_first_not_of("0123456789abcdefABCDEF-") == std::string_view::npos;
  return looks_numeric(cell) || is_email || is_hex || cell.contains("://") ||
         equals_ignoring_case(cell, "true") || equals_ignoring_case(cell, "false");
}

bool has_values(const CsvRow& row) { return std::ranges::any_of(row.cells, looks_like_value); }

// Returns true if a heading differs from all cells below it only in its digits, like.
bool continues_series(const std::string& heading, std::size_t column,
                      std::span<const CsvRow> rows) {
  const auto without_digits = [](std::string text) {
    std::erase_if(text, [](char c) { return c >= '0' && c <= '9'; });
    return text;
  };
  const std::string letters = without_digits(heading);
  return letters != heading && !rows.empty() && std::ranges::all_of(rows, [&](const CsvRow& row) {
           return column < row.cells.size() && without_digits(row.cells[column]) == letters;
         });
}

bool looks_missing(std::string_view cell) {
  constexpr auto kWords =
      std::to_array<std::string_view>({"", "-", "?", "n/a", "na", "nan", "none", "null", "\\N"});
  return is_one_of_words(cell, kWords);
}

std::size_t filled_cells(const CsvRow& row) {
  return row.cells.size() - static_cast<std::size_t>(std::ranges::count(row.cells, ""));
}

std::size_t numeric_cells(const CsvRow& row) {
  return static_cast<std::size_t>(std::ranges::count_if(row.cells, looks_numeric));
}

const std::string& first_value(const CsvRow& row) {
  return *std::ranges::find_if_not(row.cells, &std::string::empty);
}

// Returns nothing if the cell is not a number, or has a thousands separator.
std::optional<std::string> json_number(std::string cell, bool decimal_comma) {
  if (cell.find_first_not_of(decimal_comma ? "0123456789+-,eE" : "0123456789+-.eE") !=
      std::string::npos)
    return std::nullopt;
  std::ranges::replace(cell, ',', '.');
  if (!nlohmann::json::accept(cell)) return std::nullopt;
  return cell;
}

// Returns true for a label such as "Total" that is followed only by numbers.
bool looks_like_totals(const CsvRow& row) {
  constexpr auto kLabels = std::to_array<std::string_view>(
      {"total", "totals", "grand total", "subtotal", "sum", "summe", "gesamt", "gesamtergebnis",
       "totale", "totaal", "total général", "total general", "Итого", "合計", "合计"});
  std::string_view label = first_value(row);
  if (label.ends_with(':')) label.remove_suffix(1);
  const std::size_t filled = filled_cells(row);
  // A longer label, such as "Total amount", could also be a name, unless the row has gaps.
  const bool has_label =
      is_one_of_words(label, kLabels) ||
      (filled < row.cells.size() && is_one_of_words(label.substr(0, label.find(' ')), kLabels));
  return has_label && numeric_cells(row) + 1 == filled;
}

// Returns true for a row of a wide table that has only a sentence or a comment.
bool looks_like_remark(const CsvRow& row) {
  const std::string& text = row.cells.front();
  return row.cells.size() >= 3 && filled_cells(row) == 1 && !looks_numeric(text) &&
         (std::ranges::count(text, ' ') >= 2 || text.contains(": ") || text.starts_with("# "));
}

// Returns true if the first row has no values, but has text above a column of them or is a
// ruler.
bool starts_with_units(std::span<const CsvRow> rows) {
  if (rows.size() < 2 || has_values(rows.front())) return false;
  const Cells& first = rows.front().cells;
  for (std::size_t i = 0; i < first.size(); ++i) {
    const auto is_value = [i](const CsvRow& row) {
      return i < row.cells.size() && looks_like_value(row.cells[i]);
    };
    const auto is_text = [&](const CsvRow& row) {
      return i < row.cells.size() && !looks_missing(row.cells[i]) && !is_value(row);
    };
    if (is_text(rows.front()) && std::ranges::any_of(rows, is_value) &&
        std::ranges::none_of(rows.subspan(1), is_text))
      return true;
  }
  return std::ranges::all_of(first, [](const std::string& cell) {
    return cell.find_first_not_of("-=:+") == std::string::npos;
  });
}

// Prefers an exact match to one that differs in case.
std::optional<std::size_t> find_column(const Cells& names, const std::string& name) {
  auto found = std::ranges::find(names, name);
  const auto similar = [&name](const std::string& n) { return equals_ignoring_case(n, name); };
  if (found == names.end() && std::ranges::count_if(names, similar) == 1)
    found = std::ranges::find_if(names, similar);
  if (found == names.end()) return std::nullopt;
  return found - names.begin();
}

// Returns the number of rows above the headings. A row counts as a title only if it has fewer
// values than the table, and if there is further evidence.
std::size_t count_title_rows(const std::vector<CsvRow>& rows,
                             const std::optional<std::string>& key_column) {
  std::size_t full = 0;
  for (const CsvRow& row : rows) full = std::max(full, filled_cells(row));
  std::size_t titles = 0;
  bool narrow = true;
  for (std::size_t i = 0; i + 1 < rows.size(); ++i) {
    const std::size_t filled = filled_cells(rows[i]);
    const bool comment = first_value(rows[i]).starts_with("# ") && filled != full;
    narrow = narrow && (comment || 2 * filled <= full);
    if (key_column && find_column(rows[i].cells, *key_column) && !narrow) return i;
    if (filled == full) break;
    const bool gap = rows[i + 1].line > rows[i].last_line + 1;
    // In a table that has only words, the next row could just as well be data.
    const bool above_table =
        full >= 3 && std::ranges::any_of(std::span(rows).subspan(i + 2), has_values);
    const bool lone = titles == i && (comment || (filled == 1 && above_table));
    const bool above_key = key_column && filled < filled_cells(rows[i + 1]) &&
                           find_column(rows[i + 1].cells, *key_column);
    if (lone || (narrow && gap) || above_key) titles = i + 1;
  }
  return titles;
}

std::string names_text(const Cells& names) {
  constexpr std::size_t kMaxNamesShown = 12;
  std::string text;
  for (std::size_t i = 0; i < std::min(names.size(), kMaxNamesShown); ++i)
    text += (i == 0 ? "" : ", ") + excerpt(names[i]);
  if (names.size() > kMaxNamesShown)
    text += " and " + number(names.size() - kMaxNamesShown) + " more";
  return text;
}

std::string skip_option(const CsvRow& row) {
  return "--skip-lines " + number(row.line) +
         (row.last_line > row.line ? '-' + number(row.last_line) : "");
}

// Rejects other text formats, which would otherwise pass as a table with odd headings.
Status check_is_csv(TextInput& input) {
  std::string start;
  for (const char c : input.look_ahead(8)) {
    if (!std::string_view(" \t\r\n").contains(c)) start += c;
  }
  if (start.starts_with("{\"") || start.starts_with("[{"))
    return line_error(input.line(), "the input is JSON, not CSV", "Use --input jsonl.");
  if (start.starts_with("```"))
    return line_error(input.line(), "the input starts with a Markdown code fence",
                      "Remove the lines with ``` at the start and the end.");
  for (const std::string_view tag : {"<?xml", "<!doctype", "<html", "<table"}) {
    if (start.size() < 5 || !equals_ignoring_case(start.substr(0, 5), tag.substr(0, 5))) continue;
    return line_error(input.line(), "the input is HTML or XML, not CSV",
                      "Export or download the data again as CSV.");
  }
  return {};
}

class CsvRecords {
 public:
  CsvRecords(TextInput input, const Produce& command, InputNote note)
      : input_(std::move(input)), options_(command.csv), note_(std::move(note)) {}

  Result<bool> operator()(FileRecord& record) {
    if (!std::exchange(started_, true)) {
      if (Status started = start(); !started) return std::unexpected(started.error());
    }
    while (true) {
      Result<bool> more = read_row();
      if (!more || !*more) return more;
      if (!repeats_headings(row_)) break;
      note_("skipped line " + number(row_.line) + ", which repeats the headings");
    }
    Status made = check_is_data();
    if (made) made = check_row();
    if (made) made = make_record(record);
    if (!made) return std::unexpected(made.error());
    // Tab-separated files often lack quoting, so a stray quote can join several rows.
    const auto has_tab = [](const std::string& cell) { return cell.contains('\t'); };
    if (separator_ == '\t' && row_.last_line > row_.line &&
        std::ranges::any_of(row_.cells, has_tab))
      note_("warning: quotes join lines " + number(row_.line) + " to " + number(row_.last_line) +
            " into one row");
    return true;
  }

 private:
  Result<bool> read_row() {
    Result<bool> more = read_csv_row(input_, separator_, row_);
    if (more && *more && !std::ranges::all_of(row_.cells, tools::is_utf8))
      return encoding_error(row_.line);
    const auto has_zero = [](const std::string& cell) { return cell.contains('\0'); };
    if (more && *more && !options_.trust_rows && std::ranges::any_of(row_.cells, has_zero)) {
      return line_error(
          row_.line, "the row contains a zero byte",
          "If the file is UTF-16, pass --encoding UTF-16LE. If the byte is data, pass --trust-rows.");
    }
    return more;
  }

  bool repeats_headings(const CsvRow& row) const {
    return !options_.trust_rows && names_.size() > 1 &&
           std::ranges::equal(row.cells, names_, equals_ignoring_case);
  }

  // Reads everything up to the first row of data.
  Status start() {
    input_.skip_to_content();
    if (Status is_csv = check_is_csv(input_); !is_csv) return is_csv;
    const Result<char> separator = choose_separator();
    if (!separator) return std::unexpected(separator.error());
    separator_ = *separator;
    std::vector<CsvRow> rows = sample_csv_rows(input_, separator_);
    names_ = options_.columns;
    if (names_.empty()) {
      const std::size_t titles =
          options_.trust_rows ? 0 : count_title_rows(rows, options_.key_column);
      for (std::size_t i = 0; i <= titles; ++i) {
        const Result<bool> more = read_row();
        if (!more) return std::unexpected(more.error());
        if (!*more) return {};
        if (i < titles)
          note_("skipped line " + number(row_.line) + " as a title: " + excerpt(first_value(row_)));
      }
      if (Status checked = check_headings(); !checked) return checked;
      names_ = row_.cells;
      heading_ = row_;
      note_("line " + number(row_.line) + " has the headings " + names_text(names_));
    }
    std::erase_if(rows, [this](const CsvRow& row) {
      return row.line <= heading_.line || repeats_headings(row);
    });
    usual_width_ = usual_width(rows);
    if (!options_.trust_rows) {
      if (Status fits = check_table_start(rows); !fits) return fits;
    }
    return find_columns();
  }

  // Compares the headings with the first rows of data.
  Status check_table_start(const std::vector<CsvRow>& rows) const {
    for (std::size_t i = 0; i < heading_.cells.size(); ++i) {
      if (!has_key_column(heading_) && continues_series(names_[i], i, rows))
        return not_headings(heading_, names_[i]);
    }
    if (heading_.line > 0 && !has_key_column(heading_) && rows.size() >= 2 &&
        !has_values(rows[0])) {
      const bool set_apart =
          rows[0].line > heading_.last_line + 1 && rows[1].line == rows[0].last_line + 1;
      if (set_apart || names_.front().starts_with("# ")) return not_data(heading_, "a title");
    }
    if (starts_with_units(rows)) {
      if (heading_.line > 0 && filled_cells(heading_) < filled_cells(rows.front()))
        return not_data(heading_, "a title or group names above the headings");
      auto rejected = not_data(rows.front(), "units or more headings");
      if (heading_.line > 0)
        rejected.error().specific_remedy +=
            " If it has the real headings, pass " + skip_option(heading_) + ".";
      return rejected;
    }
    return {};
  }

  bool has_key_column(const CsvRow& row) const {
    return options_.key_column && find_column(row.cells, *options_.key_column);
  }

  static std::unexpected<Error> not_headings(const CsvRow& row, const std::string& value) {
    return line_error(row.line, "expected headings, but " + excerpt(value) + " looks like a value",
                      "If the file has no headings, name the columns with --columns a,b,c. If "
                      "these are the headings, pass --trust-rows. If this is a title, pass " +
                          skip_option(row) + ".");
  }

  // Consumes a first line such as "sep=;", which Excel understands.
  Result<char> choose_separator() {
    std::string_view start = input_.look_ahead(6);
    if (start.starts_with('"')) start.remove_prefix(1);
    if (start.size() > 4 && start[4] != '\r' && start[4] != '\n' &&
        equals_ignoring_case(start.substr(0, 4), "sep=")) {
      const char declared = start[4];
      input_.skip_line();
      return options_.separator.value_or(declared);
    }
    if (options_.separator) return *options_.separator;
    return detect_separator(input_);
  }

  Status check_headings() const {
    const Cells& cells = row_.cells;
    const auto value = std::ranges::find_if(cells, looks_like_value);
    if (value != cells.end() && !has_key_column(row_) && !options_.trust_rows)
      return not_headings(row_, *value);
    const auto in_apostrophes = [](const std::string& cell) {
      return cell.starts_with('\'') && cell.ends_with('\'');
    };
    if (std::ranges::all_of(cells, in_apostrophes) && !options_.trust_rows) {
      return line_error(row_.line, "the cells are quoted with ', but CSV uses \"",
                        "Export the file again with double quotes.");
    }
    std::set<std::string_view> seen;
    for (const std::string& name : cells) {
      if (name.empty() || seen.insert(name).second) continue;
      return line_error(
          row_.line, "two columns have the heading " + excerpt(name),
          "Rename one, or name all columns with --columns a,b,c " + skip_option(row_) + ".");
    }
    return {};
  }

  Status find_columns() {
    const auto unknown = [this](const std::string& name) {
      return fail(ErrorCode::kBadArgument,
                  "there is no column " + excerpt(name) + "; the columns are " + names_text(names_),
                  "Use one of these names. If they are not the headings, pass --skip-lines, "
                  "--separator or --columns.");
    };
    if (options_.key_column) {
      key_column_ = find_column(names_, *options_.key_column);
      if (!key_column_) return unknown(*options_.key_column);
    }
    is_number_.resize(names_.size());
    for (const std::string& name : options_.number_columns) {
      const auto column = find_column(names_, name);
      if (!column) return unknown(name);
      is_number_[*column] = true;
    }
    return {};
  }

  static std::unexpected<Error> not_data(const CsvRow& row, const std::string& kind) {
    return line_error(
        row.line, "the row with " + excerpt(first_value(row)) + " looks like " + kind,
        "To leave it out, pass " + skip_option(row) + ". To use it as it is, pass --trust-rows.");
  }

  // Rejects the rows that reports have below their data.
  Status check_is_data() {
    if (options_.trust_rows) return {};
    const bool has_first = !row_.cells.front().empty();
    const bool unlabeled_sums =
        !has_first && rows_ >= 2 && always_first_ && numeric_cells(row_) == filled_cells(row_);
    const bool has_number = std::ranges::any_of(row_.cells, looks_numeric);
    const bool new_table =
        !has_number && rows_ >= 1 && always_number_ && row_.line > last_line_ + 1;
    ++rows_;
    last_line_ = row_.last_line;
    always_number_ = always_number_ && has_number;
    always_first_ = always_first_ && has_first;
    if (unlabeled_sums || looks_like_totals(row_)) return not_data(row_, "totals");
    if (looks_like_remark(row_)) return not_data(row_, "a remark");
    if (new_table || (!has_number && shares_headings()))
      return not_data(row_, "the start of another table");
    return {};
  }

  // Returns true if at least half of the row consists of the table's headings.
  bool shares_headings() const {
    const auto shared = std::ranges::count_if(row_.cells, [this](const std::string& cell) {
      return !cell.empty() && std::ranges::any_of(names_, [&cell](const std::string& name) {
        return equals_ignoring_case(cell, name);
      });
    });
    return 2 * shared >= std::ssize(names_);
  }

  // Checks that each value is under a heading, and gives the row one cell for each.
  Status check_row() {
    Cells& cells = row_.cells;
    const std::size_t shared = std::min(cells.size(), names_.size());
    const Cells& longer = cells.size() > shared ? cells : names_;
    // A separator at the end of all rows is harmless. In one row, it can mean that cells shifted.
    const bool only_padding =
        std::ranges::all_of(std::span(longer).subspan(shared), &std::string::empty) &&
        cells.size() == usual_width_;
    const bool may_be_short = options_.trust_rows && cells.size() < names_.size();
    if (cells.size() != names_.size() && !only_padding && !may_be_short) {
      return line_error(
          row_.line,
          "the row has " + counted(cells.size(), "cell") + ", but the table has " +
              counted(names_.size(), "column"),
          (cells.size() > shared
               ? "Put quotes around cells that contain " + excerpt({&separator_, 1})
               : "If the missing cells are empty, pass --trust-rows") +
              ". To leave out this row or a title above the headings, pass its line number with --skip-lines.");
    }
    cells.resize(names_.size());
    for (std::size_t i = 0; i < cells.size(); ++i) {
      if (!names_[i].empty() || cells[i].empty()) continue;
      return line_error(
          row_.line,
          "column " + number(i + 1) + " has the value " + excerpt(cells[i]) + " but no heading",
          "Add the heading, or name all columns with --columns a,b,c. If the headings are not on line " +
              number(heading_.line) + " or you replace them, also pass " + skip_option(heading_) +
              ".");
    }
    return {};
  }

  Status make_record(FileRecord& record) const {
    record.line = row_.line;
    if (key_column_) record.key = row_.cells[*key_column_];
    if (record.key == "") {
      return line_error(row_.line, "the key column " + excerpt(names_[*key_column_]) + " is empty",
                        "Fill in the key, or leave out the row with " + skip_option(row_) + ".");
    }
    std::string& json = record.payload;
    json = '{';
    for (std::size_t i = 0; i < names_.size(); ++i) {
      if (names_[i].empty()) continue;
      if (json.size() > 1) json += ',';
      tools::append_json_string(json, names_[i]);
      json += ':';
      const std::string& cell = row_.cells[i];
      if (!is_number_[i]) {
        tools::append_json_string(json, cell);
      } else if (cell.empty()) {
        json += "null";
      } else if (const auto value = json_number(cell, options_.decimal_comma)) {
        json += *value;
      } else {
        return line_error(
            row_.line,
            excerpt(cell) + " in the column " + excerpt(names_[i]) + " is not a plain number",
            "Write it like -1234.5, or like -1234,5 with --decimal-comma, or remove the column "
            "from --number-columns.");
      }
    }
    json += '}';
    return {};
  }

  TextInput input_;
  const CsvOptions& options_;
  InputNote note_;
  bool started_ = false;
  char separator_ = ',';
  CsvRow heading_, row_;
  Cells names_;
  std::size_t usual_width_ = 0;
  std::uint64_t rows_ = 0, last_line_ = 0;
  bool always_number_ = true;  // every row so far had a number
  bool always_first_ = true;   // every row so far had a value in the first column
  std::optional<std::size_t> key_column_;
  std::vector<bool> is_number_;  // for each column
};

}  // namespace

RecordReader csv_records(TextInput input, const Produce& command, InputNote note) {
  return CsvRecords(std::move(input), command, std::move(note));
}

}  // namespace andyx::cli
