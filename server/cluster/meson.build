# Between the nodes of a cluster: connections, and what runs over them on the control loop.
cluster_sources = files(
  'cluster_controller.cc',
  'clock_watch.cc',
  'controller_link.cc',
  'fallback_metadata_log.cc',
  'heartbeats.cc',
  'introductions.cc',
  'member_watch.cc',
  'membership.cc',
  'metadata_peers.cc',
  'metadata_pulls.cc',
  'node_link.cc',
  'node_links.cc',
  'peer_watch.cc',
  'prober.cc',
  'remote_metadata_log.cc',
)
