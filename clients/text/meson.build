# The client's values as JSON and as tables, and the parsing of what users write. The command line and the
# server's HTTP API share this library, so both accept and show the same text.
shown_lib = static_library('andyx_shown',
  files(
    'choices.cc',
    'dead_letters.cc',
    'message_text.cc',
    'parsed_message.cc',
    'progress.cc',
    'show_acl.cc',
    'show_backup.cc',
    'show_cluster.cc',
    'show_compaction.cc',
    'show_erasure.cc',
    'show_group.cc',
    'show_node.cc',
    'show_problems.cc',
    'show_producer.cc',
    'show_scope.cc',
    'show_subscription.cc',
    'show_topic.cc',
    'show_transaction.cc',
    'show_user.cc',
    'start_check.cc',
    'table.cc',
    'time_text.cc',
  ),
  include_directories: root_inc,
  override_options: quickly_built,
  dependencies: [clients_dep, json])
shown_dep = declare_dependency(
  link_with: shown_lib,
  include_directories: root_inc,
  dependencies: [clients_dep, filter_dep, json])
