# The installed files find the library and its headers relative to their own folder.
to_prefix = ['..', '..']
foreach part : get_option('libdir').split('/')
  to_prefix += '..'
endforeach
cmake_folder = get_option('libdir') / 'cmake/ringroad'
configure_file(input: 'ringroad-config.cmake.in', output: '@BASENAME@', install_dir: cmake_folder,
  configuration: {'HEADERS': '/'.join(to_prefix) / get_option('includedir'), 'CLIENT': '../..',
                  'EMBEDDED': '../..'})
configure_file(input: 'ringroad-config-version.cmake.in', output: '@BASENAME@',
  install_dir: cmake_folder, configuration: {'VERSION': meson.project_version()})
