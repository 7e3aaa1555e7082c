# The client's values as JSON and as tables, and the parsing of what users write. The command line and the
# server's HTTP API share this library, so both accept and show the same text.
shown_lib = static_library('andyx_shown',
  files(
    'choices.cc',
    'dead_letters.cc',
    'json_members.cc',
    'json_text.cc',
    'message_text.cc',
    'parsed_message.cc',
    'progress.cc',
    'show_cluster.cc',
    'show_compaction.cc',
    'show_erasure.cc',
    'show_node.cc',
    'show_producer.cc',
    'show_scope.cc',
    'show_subscription.cc',
    'show_topic.cc',
    'show_user.cc',
    'start_check.cc',
    'table.cc',
    'time_text.cc',
  ),
  include_directories: root_inc,
  override_options: quickly_built,
  dependencies: [clients_dep, json])
# A search runs this code for every message, so it is fully optimized.
filter_lib = static_library('andyx_filter',
  files('field_condition.cc', 'json_path.cc', 'message_filter.cc', 'text_search.cc'),
  include_directories: root_inc,
  link_with: shown_lib,
  dependencies: clients_dep)
shown_dep = declare_dependency(
  link_with: [filter_lib, shown_lib],
  include_directories: root_inc,
  dependencies: [clients_dep, json])
