subdir('cpp')
if not meson.is_subproject()  # Other projects use only the client, which needs no JSON library.
  json = dependency('nlohmann_json', include_type: 'system')
  subdir('text')
endif
