link_test_sources = files(
  'close_test.cc',
  'echo_test.cc',
  'flow_test.cc',
  'move_test.cc',
  'reply_test.cc',
  'request_link_test.cc',
)
