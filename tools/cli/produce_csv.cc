#include "tools/cli/produce_csv.h"

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <span>

#include "clients/text/show_text.h"
#include "protocol/base/try.h"
#include "protocol/text/json_reader.h"
#include "protocol/text/json_string.h"
#include "protocol/text/utf8.h"
#include "tools/cli/produce_csv_rows.h"

namespace andyx::cli {
namespace {

using Cells = std::vector<std::string>;

constexpr std::size_t kMaxRowWarnings = 5;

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

// Returns true if most of the filled cells of some column look like values.
bool has_column_of_values(std::span<const CsvRow> rows) {
  std::map<std::size_t, int> majority;
  for (const CsvRow& row : rows) {
    for (std::size_t i = 0; i < row.cells.size(); ++i) {
      if (!row.cells[i].empty()) majority[i] += looks_like_value(row.cells[i]) ? 1 : -1;
    }
  }
  return std::ranges::any_of(majority, [](const auto& column) { return column.second > 0; });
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
  if (find_json_error(cell)) return std::nullopt;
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
  const bool has_index_columns = titles > 0 && rows[0].cells[0].empty() &&
                                 has_values(rows[titles]) &&
                                 !(key_column && find_column(rows[titles].cells, *key_column));
  return has_index_columns ? 0 : titles;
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
  CsvRecords(TextInput input, const Produce& command, InputNote note,
             formats::PayloadEncoder encoder)
      : input_(std::move(input)),
        options_(command.csv),
        note_(std::move(note)),
        encoder_(std::move(encoder)) {}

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
    if (!options_.literal) ANDYX_TRY(check_row());
    ANDYX_TRY(make_record(record));
    if (guesses()) warn_if_not_data();
    // Tab-separated files often lack quoting, so a stray quote can join several rows.
    const auto has_tab = [](const std::string& cell) { return cell.contains('\t'); };
    if (separator_ == '\t' && row_.last_line > row_.line &&
        std::ranges::any_of(row_.cells, has_tab))
      note_("warning: quotes join lines " + number(row_.line) + " to " + number(row_.last_line) +
            " into one row");
    return true;
  }

 private:
  bool guesses() const { return !options_.trust_rows && !options_.literal; }

  // Returns a heading that the options name, which helps to find the row of headings.
  const std::optional<std::string>& known_heading() const {
    return options_.key_column ? options_.key_column : options_.message_id_column;
  }

  Result<bool> read_row() {
    Result<bool> more = read_csv_row(input_, separator_, row_, options_.literal);
    if (more && *more && !std::ranges::all_of(row_.cells, is_utf8))
      return encoding_error(row_.line);
    const auto has_zero = [](const std::string& cell) { return cell.contains('\0'); };
    if (more && *more && guesses() && std::ranges::any_of(row_.cells, has_zero)) {
      return line_error(
          row_.line, "the row contains a zero byte",
          "If the file is UTF-16, pass --encoding UTF-16LE. If the byte is data, pass --trust-rows.");
    }
    return more;
  }

  bool repeats_headings(const CsvRow& row) const {
    return guesses() && names_.size() > 1 &&
           std::ranges::equal(row.cells, names_, equals_ignoring_case);
  }

  // Reads everything up to the first row of data.
  Status start() {
    input_.skip_to_content();
    if (!options_.literal) ANDYX_TRY(check_is_csv(input_));
    separator_ = choose_separator();
    std::vector<CsvRow> rows = sample_csv_rows(input_, separator_);
    names_ = options_.columns;
    if (names_.empty()) {
      const std::size_t titles = guesses() ? count_title_rows(rows, known_heading()) : 0;
      for (std::size_t i = 0; i <= titles; ++i) {
        const Result<bool> more = read_row();
        if (!more) return std::unexpected(more.error());
        if (!*more) return {};
        if (i < titles)
          note_("skipped line " + number(row_.line) + " as a title: " + excerpt(first_value(row_)));
      }
      names_ = row_.cells;
      note_("line " + number(row_.line) + " has the headings " + names_text(names_));
      if (guesses() && !known_heading() && has_values(row_))
        note_(
            "warning: these headings look like data; if they are, name the columns with --columns a,b,c");
    }
    std::erase_if(
        rows, [this](const CsvRow& row) { return row.line <= row_.line || repeats_headings(row); });
    usual_width_ = usual_width(rows);
    expects_values_ = 2 * std::ranges::count_if(rows, has_values) >=
                      std::max<std::ptrdiff_t>(std::ssize(rows), 1);
    for (const CsvRow& row : rows) {
      for (std::size_t i = 0; i < row.cells.size(); ++i) {
        if (looks_like_value(row.cells[i])) value_columns_.insert(i);
      }
    }
    name_fields();
    return find_columns();
  }

  // Consumes a first line such as "sep=;", which Excel understands.
  char choose_separator() {
    if (options_.literal) return options_.separator.value_or(',');
    std::string_view start = input_.look_ahead(6);
    if (start.starts_with('"')) start.remove_prefix(1);
    if (start.size() > 4 && start[4] != '\r' && start[4] != '\n' &&
        equals_ignoring_case(start.substr(0, 4), "sep=")) {
      const char declared = start[4];
      input_.skip_line();
      return options_.separator.value_or(declared);
    }
    if (options_.separator) return *options_.separator;
    const char detected = detect_separator(input_, note_);
    if (!has_one_column(detected)) return detected;
    note_("the file is read as one column; if it has more, pass --separator");
    return ',';
  }

  // A single heading above cells that contain the separator resembles a title above a table.
  bool has_one_column(char separator) {
    const auto is_single = [](const CsvRow& row) { return row.cells.size() == 1; };
    const std::vector<CsvRow> rows = sample_csv_rows(input_, separator),
                              by_comma = sample_csv_rows(input_, ',');
    if (rows.empty() || options_.columns.size() > 1 || !is_single(rows[0]) ||
        by_comma.size() < rows.size() || !std::ranges::all_of(by_comma, is_single))
      return false;
    const std::size_t titles = count_title_rows(rows, known_heading());
    return titles == 0 ||
           (titles == 1 && rows[1].line == rows[0].last_line + 1 &&
            !rows[0].cells[0].starts_with("# ") &&
            !(known_heading() && find_column(rows[1].cells, *known_heading())) &&
            (has_values(rows[1]) || !has_column_of_values(std::span(rows).subspan(2))));
  }

  // A repeated heading gets a number, as in pandas, so that no value is lost.
  void name_fields() {
    std::set<std::string> taken(names_.begin(), names_.end());
    std::map<std::string, std::size_t> repeats;
    fields_ = names_;
    for (std::size_t i = 0; i < names_.size(); ++i) {
      if (repeats.try_emplace(names_[i]).second) continue;
      while (!taken.insert(fields_[i]).second)
        fields_[i] = names_[i] + '.' + number(++repeats[names_[i]]);
      if (!names_[i].empty())
        note_("column " + number(i + 1) + " repeats a heading, and is named " +
              excerpt(fields_[i]));
    }
  }

  Status find_columns() {
    const auto unknown = [this](const std::string& name) {
      return fail(
          ErrorCode::kBadArgument,
          "there is no column " + excerpt(name) + "; the columns are " + names_text(fields_),
          "Use one of these names. If they are not the headings, pass --skip-lines, "
          "--separator or --columns.");
    };
    if (options_.key_column) {
      key_column_ = find_column(fields_, *options_.key_column);
      if (!key_column_) return unknown(*options_.key_column);
    }
    if (options_.message_id_column) {
      id_column_ = find_column(fields_, *options_.message_id_column);
      if (!id_column_) return unknown(*options_.message_id_column);
    }
    is_number_.resize(names_.size());
    for (const std::string& name : options_.number_columns) {
      const auto column = find_column(fields_, name);
      if (!column) return unknown(name);
      is_number_[*column] = true;
    }
    is_json_.resize(names_.size());
    for (const std::string& name : options_.json_columns) {
      const auto column = find_column(fields_, name);
      if (!column) return unknown(name);
      is_json_[*column] = true;
    }
    kinds_.resize(names_.size());
    for (std::size_t i = 0; encoder_.schema && i < names_.size(); ++i) {
      const auto kinds = encoder_.schema->kinds_of_field(fields_[i], encoder_.protobuf_message);
      if (!is_number_[i] && !is_json_[i] && (kinds & formats::kTextValue) == 0) kinds_[i] = kinds;
    }
    return {};
  }

  // Units and headings have text where other rows have values, and a remark is mostly empty.
  bool has_only_missing_values() const {
    return 2 * filled_cells(row_) >= row_.cells.size() &&
           std::ranges::all_of(value_columns_, [this](std::size_t column) {
             return column >= row_.cells.size() || row_.cells[column].empty();
           });
  }

  // Points out the rows that reports have around their data.
  void warn_if_not_data() {
    const bool lacks_values = expects_values_ && !has_values(row_) && !has_only_missing_values();
    if (warnings_ == kMaxRowWarnings || (!lacks_values && !looks_like_totals(row_))) return;
    ++warnings_;
    note_("warning: the row with " + excerpt(first_value(row_)) + " may be " +
          (lacks_values ? "units, headings or a remark" : "totals") + "; to leave it out, pass " +
          skip_option(row_));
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
    return {};
  }

  // Copies the text, so that no number is rounded.
  Status append_json_cell(std::string& json, std::size_t column) const {
    const std::string& cell = row_.cells[column];
    if (find_json_error(cell, {.allows_byte_order_mark = false})) {
      return line_error(
          row_.line, excerpt(cell) + " in the column " + excerpt(names_[column]) + " is not JSON",
          "Write true and false in lowercase and strings in quotes, or remove the column from --json-columns.");
    }
    for (const char c : cell) json += c == '\n' || c == '\r' ? ' ' : c;
    return {};
  }

  // A cell that fits none of the kinds stays a string, for the encoder to accept or to explain.
  Status append_typed_cell(std::string& json, std::size_t column) const {
    const std::string& cell = row_.cells[column];
    const auto accepts = [&](formats::ValueKinds kinds) { return (kinds_[column] & kinds) != 0; };
    const bool is_numeric = accepts(formats::kNumberValue | formats::kDecimalValue);
    const auto value = is_numeric ? json_number(cell, options_.decimal_comma) : std::nullopt;
    const bool is_true = equals_ignoring_case(cell, "true");
    if (cell.empty()) {
      json += accepts(formats::kNullValue) ? "null" : R"("")";
    } else if (value) {
      json += accepts(formats::kNumberValue) ? *value : '"' + *value + '"';
    } else if (accepts(formats::kBooleanValue) &&
               (is_true || equals_ignoring_case(cell, "false"))) {
      json += is_true ? "true" : "false";
    } else if (accepts(formats::kStructuredValue) && (cell.front() == '{' || cell.front() == '[')) {
      return append_json_cell(json, column);
    } else if (is_numeric && options_.decimal_comma && cell.contains('.')) {
      // The encoder could take a thousands separator for a decimal point.
      return line_error(
          row_.line,
          excerpt(cell) + " in the column " + excerpt(names_[column]) + " is not a plain number",
          "With --decimal-comma, write it like -1234,5.");
    } else {
      append_json_string(json, cell);
    }
    return {};
  }

  // Sets `to` to the cell of the column, if there is such a column. `what` is for errors.
  Status copy_cell(std::optional<std::size_t> column, std::string_view what,
                   std::optional<std::string>& to) const {
    if (!column) return {};
    to = *column < row_.cells.size() ? row_.cells[*column] : "";
    if (!to->empty()) return {};
    const std::string name(what);
    return line_error(
        row_.line, "the " + name + " column " + excerpt(names_[*column]) + " is empty",
        "Fill in the " + name + ", or leave out the row with " + skip_option(row_) + ".");
  }

  Status make_record(FileRecord& record) const {
    record.line = row_.line;
    ANDYX_TRY(copy_cell(key_column_, "key", record.key));
    ANDYX_TRY(copy_cell(id_column_, "message id", record.message_id));
    std::string& json = record.payload;
    json = '{';
    for (std::size_t i = 0; i < names_.size(); ++i) {
      if (!options_.literal && names_[i].empty() && row_.cells[i].empty()) continue;
      // Any other field would get its default, so that a missing amount would be stored as 0.
      const bool is_optional =
          (kinds_[i] & (formats::kAbsentValue | formats::kNullValue)) == formats::kAbsentValue;
      const bool omits_empty = options_.omit_empty || is_json_[i] || is_optional;
      if (omits_empty && (i >= row_.cells.size() || row_.cells[i].empty())) continue;
      if (json.size() > 1) json += ',';
      append_json_string(json, fields_[i]);
      json += ':';
      if (i >= row_.cells.size() || (is_number_[i] && row_.cells[i].empty())) {
        json += "null";
      } else if (const std::string& cell = row_.cells[i]; is_json_[i] && !is_number_[i]) {
        ANDYX_TRY(append_json_cell(json, i));
      } else if (kinds_[i] != 0) {
        ANDYX_TRY(append_typed_cell(json, i));
      } else if (!is_number_[i]) {
        append_json_string(json, cell);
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
    for (std::size_t i = names_.size(); i < row_.cells.size(); ++i) {
      if (json.size() > 1) json += ',';
      if (i == names_.size()) json += R"("null":[)";
      append_json_string(json, row_.cells[i]);
    }
    json += row_.cells.size() > names_.size() ? "]}" : "}";
    return {};
  }

  TextInput input_;
  const CsvOptions& options_;
  InputNote note_;
  formats::PayloadEncoder encoder_;
  bool started_ = false;
  char separator_ = ',';
  CsvRow row_;
  Cells names_, fields_;  // as in the file, and as in the messages
  std::size_t usual_width_ = 0, warnings_ = 0;
  bool expects_values_ = false;
  std::set<std::size_t> value_columns_;  // those with a value in the sample
  std::optional<std::size_t> key_column_, id_column_;
  std::vector<bool> is_number_, is_json_;  // for each column
  // What the schema accepts for each column, or 0 if the cells are strings or an option applies.
  std::vector<formats::ValueKinds> kinds_;
};

}  // namespace

RecordReader csv_records(TextInput input, const Produce& command, InputNote note,
                         formats::PayloadEncoder encoder) {
  return CsvRecords(std::move(input), command, std::move(note), std::move(encoder));
}

}  // namespace andyx::cli
