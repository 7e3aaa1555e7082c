# The C++ client, for three kinds of users: programs of ours (clients_dep), projects that have this one as
# a subproject (dependency('andyx')), and all others, who get libandyx.a with everything that it needs,
# headers and a pkg-config file.
clients_inc = include_directories('include')

# The retries of a producer: pure. The tests build it a second time with injected faults.
clients_core_sources = files('src/producer_core.cc')
clients_core_lib = static_library('andyx_clients_core', clients_core_sources,
  include_directories: root_inc,
  dependencies: [protocol_dep])
clients_core_dep = declare_dependency(
  link_with: clients_core_lib,
  include_directories: root_inc,
  dependencies: [protocol_dep])

clients_lib = static_library('andyx_clients',
  files(
    'src/admin.cc',
    'src/acls.cc',
    'src/admin_values.cc',
    'src/answer_queue.cc',
    'src/attachment.cc',
    'src/backups.cc',
    'src/problems.cc',
    'src/batch_accumulator.cc',
    'src/client.cc',
    'src/cluster.cc',
    'src/cluster_check.cc',
    'src/consumer_impl.cc',
    'src/dead_letters.cc',
    'src/groups.cc',
    'src/inner_client.cc',
    'src/job_reports.cc',
    'src/job_table.cc',
    'src/key_router.cc',
    'src/key_router_topics.cc',
    'src/keys.cc',
    'src/message_batch.cc',
    'src/node_link.cc',
    'src/out_batch.cc',
    'src/outputs.cc',
    'src/partition_sender.cc',
    'src/partition_stream.cc',
    'src/producer_impl.cc',
    'src/producer_place.cc',
    'src/receive_buffer.cc',
    'src/receive_buffer_jobs.cc',
    'src/receive_buffer_prefetch.cc',
    'src/registry.cc',
    'src/scopes.cc',
    'src/sealed_batch.cc',
    'src/send_window.cc',
    'src/split_delivery.cc',
    'src/taken_batches.cc',
    'src/transactions.cc',
    'src/users.cc',
    'src/work.cc',
    'src/worker.cc',
  ),
  include_directories: [root_inc, clients_inc],
  override_options: linked_as_a_whole,
  dependencies: [clients_core_dep, link_dep, threads])

clients_dep = declare_dependency(
  link_with: clients_lib,
  include_directories: [root_inc, clients_inc],
  dependencies: [clients_core_dep, link_dep, threads])

# The headers need C++23, whatever the other project is written in, and it is not warned of them.
andyx_dep = declare_dependency(
  link_with: clients_lib,
  compile_args: '-std=c++23',
  include_directories: include_directories('../..', 'include', is_system: true),
  dependencies: threads)
meson.override_dependency('andyx', andyx_dep)
if meson.is_subproject()  # what is built with the client has it inside: nothing to install
  subdir_done()
endif

andyx_installed = static_library('andyx',
  link_whole: [clients_lib, clients_core_lib, link_lib, tls_lib, auth_lib, net_lib, protocol_lib],
  install: true)
# Headers are found as "andyx/client.h", and those that they include as "protocol/base/error.h".
install_headers(
  files(
    'include/andyx/admin.h',
    'include/andyx/acls.h',
    'include/andyx/client.h',
    'include/andyx/cluster.h',
    'include/andyx/consumer.h',
    'include/andyx/dead_letters.h',
    'include/andyx/problems.h',
    'include/andyx/groups.h',
    'include/andyx/keys.h',
    'include/andyx/message_batch.h',
    'include/andyx/producer.h',
    'include/andyx/scopes.h',
    'include/andyx/transactions.h',
    'include/andyx/types.h',
    'include/andyx/users.h',
    'include/andyx/work.h',
  ), subdir: 'andyx/andyx')
install_headers(
  files(
    '../../protocol/base/error.h',
    '../../protocol/base/ids.h',
    '../../protocol/base/key_limits.h',
    '../../protocol/base/shared_bytes.h',
  ), subdir: 'andyx/protocol/base')
install_headers(
  files('../../protocol/batch/batch_format.h', '../../protocol/batch/batch_reader.h'),
  subdir: 'andyx/protocol/batch')
import('pkgconfig').generate(
  name: 'andyx',
  description: 'C++ client of Andy X, a distributed streaming platform',
  # All of them public: there is no shared library that would bring its own.
  libraries: ['-L${libdir}', '-landyx', '-luv', '-lxxhash', '-llz4', '-lzstd', '-lssl', '-lcrypto', '-lpthread'],
  subdirs: 'andyx',
  extra_cflags: '-std=c++23')

example_producer = executable('andyx_example_producer', files('examples/producer.cc'), dependencies: clients_dep)
example_consumer = executable('andyx_example_consumer', files('examples/consumer.cc'), dependencies: clients_dep)
example_worker = executable('andyx_example_worker', files('examples/worker.cc'), dependencies: clients_dep)
