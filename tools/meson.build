# The parts of both programs, so that tests can link them; the programs are declared here because scripts rely on build/tools/andyx-cli and build/tools/andyx-bench.
# Implicit include directories are off in this folder: tools/compare would stand in for C++'s <compare>.

# All of the command line's files that know CLI11, whose headers take longer than they do: one group.
cli_options_lib = static_library('andyx_cli_options',
  files(
    'cli/arguments.cc',
    'cli/cluster_options.cc',
    'cli/command_place.cc',
    'cli/completion.cc',
    'cli/dead_options.cc',
    'cli/message_options.cc',
    'cli/metadata_options.cc',
    'cli/mistyped.cc',
    'cli/profiles.cc',
    'cli/scope_options.cc',
    'cli/user_options.cc',
  ),
  include_directories: root_inc,
  implicit_include_directories: false,
  override_options: quickly_built + one_unity_file,
  dependencies: [tools_common_dep, cli11])
cli_lib = static_library('andyx_cli',
  files(
    'cli/admin_commands.cc',
    'cli/cluster_commands.cc',
    'cli/confirmation.cc',
    'cli/consequences.cc',
    'cli/consume_command.cc',
    'cli/dead_commands.cc',
    'cli/last_messages.cc',
    'cli/line_reader.cc',
    'cli/message_format.cc',
    'cli/metadata_commands.cc',
    'cli/support_bundle.cc',
    'cli/overview_commands.cc',
    'cli/printed_messages.cc',
    'cli/produce_command.cc',
    'cli/produce_input.cc',
    'cli/producer_commands.cc',
    'cli/read_command.cc',
    'cli/retention_commands.cc',
    'cli/scope_commands.cc',
    'cli/server_program.cc',
    'cli/session.cc',
    'cli/settings_commands.cc',
    'cli/topic_pattern.cc',
    'cli/user_commands.cc',
    'cli/watch_command.cc',
  ),
  include_directories: root_inc,
  implicit_include_directories: false,
  override_options: quickly_built,
  dependencies: [tools_common_dep, json, threads])
cli_dep = declare_dependency(
  link_with: [cli_lib, cli_options_lib],
  dependencies: [tools_common_dep, threads])

bench_lib = static_library('andyx_bench',
  files(
    'bench/consumer_worker.cc',
    'bench/histogram.cc',
    'bench/disk_ways.cc',
    'bench/limit.cc',
    'bench/limit_sender.cc',
    'bench/limit_socket.cc',
    'bench/options.cc',
    'bench/plot/plot.cc',
    'bench/plot/svg.cc',
    'bench/producer_worker.cc',
    'bench/report.cc',
    'bench/run_idle.cc',
    'bench/run_limit.cc',
    'bench/run_load.cc',
    'bench/run_suite.cc',
    'bench/suite_report.cc',
    'bench/suite_stage.cc',
    'bench/workers.cc',
    'bench/workload/live_workload.cc',
    'bench/workload/load_consumer.cc',
    'bench/workload/load_producer.cc',
    'bench/workload/load_sender.cc',
    'bench/workload/machine.cc',
    'bench/workload/payloads.cc',
    'bench/workload/processes.cc',
    'bench/workload/rate_search.cc',
    'bench/workload/result.cc',
    'bench/workload/result_json.cc',
    'bench/workload/run_workload.cc',
    'bench/workload/sampler.cc',
    'bench/workload/sequence_check.cc',
    'bench/workload/workload.cc',
  ),
  include_directories: root_inc,
  implicit_include_directories: false,
  dependencies: [tools_common_dep, cli11, json, uring, yaml, threads])
bench_dep = declare_dependency(
  link_with: bench_lib,
  dependencies: [tools_common_dep, threads])

andyx_cli = executable('andyx-cli', files('cli/main.cc'),
  implicit_include_directories: false, override_options: quickly_built, dependencies: cli_dep, install: true)
andyx_bench = executable('andyx-bench', files('bench/main.cc'),
  implicit_include_directories: false, dependencies: bench_dep, install: true)

subdir('cli')

# The load of tools/compare on other systems. Nothing else needs it: `ninja compare-load` builds it.
executable('compare-load',
  files(
    'compare_load/andyx_callers.cc',
    'compare_load/connection.cc',
    'compare_load/fields.cc',
    'compare_load/kafka.cc',
    'compare_load/kafka_wire.cc',
    'compare_load/main.cc',
    'compare_load/nats.cc',
    'compare_load/publish.cc',
    'compare_load/rabbitmq.cc',
    'compare_load/redis.cc',
  ),
  implicit_include_directories: false,
  dependencies: [bench_dep, cli11, json],
  build_by_default: false)
