# For tools/generate-reference. It is not installed.
executable('dump-tables', files('dump_tables.cc'),
  override_options: quickly_built,
  dependencies: [base_dep, cli11, json])
