# The web console. esbuild bundles it with its libraries, and the server contains the result.
esbuild = find_program('esbuild')
console_bundle = custom_target('console_bundle',
  output: ['app.js', 'app.css'],
  depfile: 'app.d',
  depend_files: files('tsconfig.json'),
  command: [find_program('../../../tools/support/bundle_console.py'), esbuild, '@OUTDIR@', get_option('javascript_path')])
console_files = custom_target('console_files',
  input: [files('index.html', 'icon.svg'), console_bundle],
  output: 'console_files.cc',
  command: [find_program('../../../tools/support/embed.py'), '@OUTPUT@', '@INPUT@'])
console_lib = static_library('andyx_console', console_files,
  include_directories: server_inc,
  cpp_args: '-Wno-overlength-strings')
