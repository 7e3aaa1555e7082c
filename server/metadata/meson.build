# The controller (pure core and shell), the logs under it, snapshots.
metadata_sources = files(
  'controller.cc',
  'controller_core.cc',
  'controller_shell.cc',
  'image_backup.cc',
  'proposal_relay.cc',
  'raft_metadata_log.cc',
  'recovered_image.cc',
  'raft_metadata_log_content.cc',
  'raft_metadata_log_encoding.cc',
  'snapshot.cc',
)
