// The note, the problems, the settings, and the comparison of records.
#include <doctest/doctest.h>

#include "tools/mirror/core/problems.h"
#include "tools/mirror/core/record_comparison.h"
#include "tools/mirror/core/topic_settings.h"

namespace andyx::mirror {
namespace {

// A healthy copy of the offsets up to 100, the last 40 of which have epoch 5.
struct Healthy {
  Healthy() { topic.any_note = copy.note; }
  Verdict verdict() const { return assess(topic, copy, source); }

  TopicFacts topic{"cluster", "id", true, true, true, {}};
  CopyState copy{0, 100, Note{"cluster", "id", 5, 4, 60}, 1};
  std::optional<SourceOffsets> source{{0, 120, 120, 5, 120}};
};

TEST_CASE("a note survives its encoding, whatever the source has sent") {
  Note note{"cluster", "id",  5, -1, 60, 1'700'000'000'000, Problem::kUnsupportedBatch,
            70,        "a=b", 0};
  CHECK(decode_note(encode_note(note) + "later=1\n") == note);
  note.cluster_id = note.topic_id = note.detail = "\npromoted_end=3\n" + std::string(5'000, 'x');
  note.promoted_end.reset();
  CHECK(encode_note(note).size() <= 1024);
  CHECK_FALSE(decode_note(encode_note(note))->promoted_end);
  CHECK_FALSE(decode_note(""));
}

TEST_CASE("a note of version 0.5.0 is readable") {
  CHECK(
      decode_note(
          "mirror=1\ncluster=c\ntopic=t\nepoch=5\nprevious_epoch=4\nepoch_start=60\n"
          "complete_ms=7\nproblem=source_diverged\nproblem_offset=8\ndetail=d\npromoted_end=9\n") ==
      Note{"c", "t", 5, 4, 60, 7, Problem::kSourceDiverged, 8, "d", 9});
}

TEST_CASE_FIXTURE(Healthy, "a gap counts once, and its acceptance does not cover the next one") {
  source->start = 110;
  find_gaps("app-words-repartition", copy, *source);
  CHECK(copy.open_gaps().empty());
  for (int survey = 0; survey < 2; ++survey) find_gaps("orders", copy, *source);
  CHECK(copy.note->gaps.uncopied == MirrorGap{10, 100, 110});
  copy.accepted_gaps = 10;
  CHECK(copy.open_gaps().empty());
  copy.start = copy.end = 115;
  find_gaps("orders", copy, *source);
  CHECK(copy.note->gaps.purged == MirrorGap{5, 110, 115});
  CHECK_FALSE(copy.open_gaps().empty());
  CHECK(decode_note(encode_note(*copy.note)) == copy.note);
}

TEST_CASE("a note that is ahead of its batches still has the epoch of the copy") {
  Note note;
  note.start_epoch(4, 0);
  note.start_epoch(5, 60);
  CHECK(note.last_epoch(60) == 4);
  CHECK(note.last_epoch(61) == 5);
  note.start_epoch(6, 60);
  CHECK(note.last_epoch(60) == 4);
}

TEST_CASE_FIXTURE(Healthy, "a truncation of copied records is a divergence") {
  Problem expected = Problem::kSourceDiverged;
  SUBCASE("the epoch ends too early") { source->epoch_end = 99; }
  SUBCASE("the leader has never seen the epoch") { source->epoch = 4; }
  SUBCASE("the leader has an earlier epoch, and a longer log") { source = {0, 120, 120, 4, -1}; }
  SUBCASE("a source without epochs is shorter") { source = {0, 90, 90}; }
  SUBCASE("the note has it") { copy.note->problem = Problem::kSourceDiverged; }
  SUBCASE("only records that were not copied are lost") {
    source->epoch_end = 100;
    expected = Problem::kNone;
  }
  SUBCASE("a new leader's high watermark lags") {
    source = {0, 90, 90, 5, 120};
    expected = Problem::kNone;
  }
  CHECK(verdict().problem == expected);
}

TEST_CASE_FIXTURE(Healthy, "only a leader that knows the copy's epoch proves a truncation") {
  source->epoch_end = 99;
  CHECK_FALSE(verdict().may_pass);
  source = {0, 90, 90, 4, -1};
  CHECK(verdict().may_pass);
  source = {0, 90, 90};
  CHECK(verdict().may_pass);
}

TEST_CASE_FIXTURE(Healthy, "another topic or cluster stops the copy") {
  SUBCASE("gone") { source.reset(); }
  SUBCASE("another id") { topic.topic_id = "new"; }
  SUBCASE("another cluster") { topic.cluster_id = "new"; }
  SUBCASE("a new partition of another topic") {
    topic.topic_id = "new";
    copy = {};
  }
  CHECK(verdict().problem == Problem::kSourceTopicChanged);
  CHECK(verdict().state == State::kStopped);
}

TEST_CASE_FIXTURE(Healthy, "foreign messages are a conflict, also for an empty partition") {
  topic.any_note.reset();
  copy = {};
  CHECK(verdict().problem == Problem::kNameConflict);
  topic.has_messages = false;
  CHECK(verdict().problem == Problem::kNone);
}

TEST_CASE_FIXTURE(Healthy, "an open transaction and an unsupported batch end by themselves") {
  source->stable = 110;
  CHECK(verdict().problem == Problem::kNone);
  copy.end = 110;
  CHECK(verdict().problem == Problem::kOpenTransaction);
  CHECK(verdict().state == State::kMirroring);
  source->stable = 120;
  copy.note->problem = Problem::kUnsupportedBatch;
  copy.note->problem_offset = 110;
  CHECK(verdict().problem == Problem::kUnsupportedBatch);
  copy.end = 111;
  CHECK(verdict().problem == Problem::kNone);
}

TEST_CASE_FIXTURE(Healthy, "a promoted partition is never copied again") {
  SUBCASE("by hand") { topic.read_only = false; }
  SUBCASE("not writable yet") { copy.note->promoted_end = 100; }
  CHECK(verdict().state == State::kPromoted);
  CHECK(verdict().problem == Problem::kSourceStillWritten);
  source->end = 100;
  CHECK(verdict().problem == Problem::kNone);
  topic.topic_id = "new";
  CHECK(verdict().state == State::kPromoted);
  CHECK(verdict().problem == Problem::kSourceTopicChanged);
  source.reset();
  CHECK(verdict().state == State::kPromoted);
  CHECK(verdict().problem == Problem::kNone);
}

TEST_CASE("a tombstone can be missed only on a compacted topic, after its retention") {
  CHECK(may_have_missed_tombstone(1'000, 0, 2'001, 1'000));
  CHECK_FALSE(may_have_missed_tombstone(1'000, 0, 2'000, 1'000));
  CHECK_FALSE(may_have_missed_tombstone(0, 0, 2'001, -1));
  // The settings may have been different while no mirror was running.
  CHECK(may_have_missed_tombstone(1'000, 1'500, 2'000, 1'000'000));
  CHECK(may_have_missed_tombstone(1'000, 1'500, 2'000, -1));
}

TEST_CASE("Kafka's extreme and missing configurations delete nothing") {
  const auto translated = translate_configs({{"cleanup.policy", "delete,compact"},
                                             {"retention.ms", "9223372036854775807"},
                                             {"retention.bytes", "0"},
                                             {"min.cleanable.dirty.ratio", "1.0E-4"}});
  CHECK(translated.retention_ms == -1);
  CHECK(translated.retention_bytes == 1);
  CHECK(translated.settings.front().second == "compact,delete");
  CHECK(translated.settings.back().second == "0.0001");
  CHECK(translate_configs({{"cleanup.policy", ""}, {"retention.ms", "5"}}).retention_ms == -1);
}

TEST_CASE("a compacted topic differs only in the last value of a key") {
  const RecordDigest old{0, 1, 10}, latest{1, 1, 11}, tombstone{2, 1, 12, true};
  RecordComparison compacted(true), plain(false);
  for (RecordComparison* each : {&compacted, &plain}) {
    each->add(nullptr, &old);
    each->add(&latest, &latest);
  }
  CHECK(compacted.differences().empty());
  CHECK(plain.differences() == std::vector<Difference>{{0, "unexpected"}});
  compacted.add(&tombstone, nullptr);
  CHECK(compacted.differences() == std::vector<Difference>{{1, "unexpected"}});
  compacted.add_later(latest);
  CHECK(compacted.differences().empty());
  CHECK(digest_of(0, 0, "k", "", {}).content != digest_of(0, 0, "k", batch::kNull, {}).content);
}

TEST_CASE("compaction does not explain a source that has only an older value of a key") {
  const RecordDigest old{0, 1, 10}, latest{1, 1, 11}, tombstone{1, 1, 12, true};
  for (const RecordDigest* lost : {&latest, &tombstone}) {
    RecordComparison comparison(true);
    comparison.add(&old, &old);
    comparison.add(nullptr, lost);
    CHECK(comparison.differences(false) == std::vector<Difference>{{1, "unexpected"}});
  }
}

}  // namespace
}  // namespace andyx::mirror
