#include "clients/text/table.h"

#include <algorithm>
#include <cassert>

#include "protocol/base/escaped_text.h"

namespace andyx::tools {
namespace {

constexpr std::size_t kGap = 2;
constexpr std::size_t kLineLetters = 100;
constexpr std::size_t kLeastCut = 12;  // of a cell that is cut, at least so much stays

bool says_something(const std::string& cell) {
  return !cell.empty() && cell != "0" && cell != "-" && cell != "?";
}

// Bytes that begin a letter of UTF-8.
std::size_t letters(const std::string& text) {
  return static_cast<std::size_t>(
      std::ranges::count_if(text, [](char c) { return (c & 0xC0) != 0x80; }));
}

std::string cut(const std::string& text, std::size_t most) {
  if (letters(text) <= most) return text;
  std::size_t end = 0;
  for (std::size_t kept = 0; end < text.size(); ++end)
    if ((text[end] & 0xC0) != 0x80 && ++kept == most) break;
  return text.substr(0, end) + "…";
}

}  // namespace

Table::Table(std::vector<std::string> columns, bool wide) : wide_(wide) {
  for (const std::string& marked : columns) {
    const std::size_t name = marked.find_first_not_of(">+?~");
    const std::string marks = marked.substr(0, name);
    columns_.push_back({.name = marked.substr(name),
                        .right = marks.contains('>'),
                        .only_wide = marks.contains('+'),
                        .if_any = marks.contains('?'),
                        .may_be_cut = marks.contains('~')});
  }
}

void Table::add(std::vector<std::string> row) {
  assert(row.size() == columns_.size());
  for (std::string& cell : row) cell = escape_field(cell);
  rows_.push_back(std::move(row));
}

bool Table::is_shown(std::size_t column) const {
  if (wide_) return true;
  if (columns_[column].only_wide) return false;
  return !columns_[column].if_any ||
         std::ranges::any_of(rows_, [&](const auto& row) { return says_something(row[column]); });
}

std::string Table::text() const {
  std::vector<std::vector<std::string>> lines(rows_.size() + 1);
  std::vector<const Column*> shown;
  std::vector<std::size_t> widths;
  std::size_t before = 0;  // the column that is looked at
  for (std::size_t i = 0; i < columns_.size(); ++i) {
    if (!is_shown(i)) continue;
    const std::size_t room = std::max(kLeastCut, kLineLetters - std::min(before, kLineLetters));
    const bool may_be_cut = columns_[i].may_be_cut && !wide_;
    std::size_t width = 0;
    for (std::size_t line = 0; line < lines.size(); ++line) {
      const std::string& cell = line == 0 ? columns_[i].name : rows_[line - 1][i];
      lines[line].push_back(may_be_cut ? cut(cell, room) : cell);
      width = std::max(width, letters(lines[line].back()));
    }
    shown.push_back(&columns_[i]);
    widths.push_back(width);
    before += width + kGap;
  }
  std::string out;
  for (const auto& cells : lines) {
    std::string line;
    for (std::size_t i = 0; i < cells.size(); ++i) {
      const std::string pad(widths[i] - letters(cells[i]), ' ');
      if (i > 0) line.append(kGap, ' ');
      line += shown[i]->right ? pad + cells[i] : cells[i] + pad;
    }
    line.erase(line.find_last_not_of(' ') + 1);
    out += line + '\n';
  }
  return out;
}

}  // namespace andyx::tools
