raft_transcripts_sources = files(
  'transcripts/conf_change_case.cc',
  'transcripts/environment.cc',
  'transcripts/interaction_case.cc',
  'transcripts/main.cc',
  'transcripts/quorum_case.cc',
  'transcripts/script.cc',
)
raft_own_transcripts = ['--strict', meson.current_source_dir() / 'transcripts/own']

# It replaces operator new, so it is a unit of its own, and only programs that count allocations link it.
allocations_lib = static_library('allocations', files('core/allocations.cc'),
  include_directories: root_inc,
  override_options: test_options)
raft_core_tests = executable('raft_core_tests',
  files(
    'core/bad_message_test.cc',
    'core/conf_change_codec_test.cc',
    'core/group.cc',
    'core/limits_test.cc',
    'core/persist_order_test.cc',
  ),
  override_options: test_options,
  link_with: allocations_lib,
  dependencies: [raft_core_dep, doctest])
test('raft-core', raft_core_tests, suite: 'raft', timeout: 120)
subdir('store')
subdir('host')
