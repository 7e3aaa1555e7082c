# For tools/generate-reference. It is not installed.
executable('dump-tables', files('dump_tables.cc'),
  override_options: ['optimization=0'],
  dependencies: [base_dep, cli11, json])
