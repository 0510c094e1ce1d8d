# Below the prefix, where systemd looks for /usr and /usr/local; another prefix stays whole.
systemd_unit_dir = get_option('systemd_unit_dir')
if systemd_unit_dir == ''
  systemd_manager = dependency('systemd', required: false)
  if get_option('prefix') == '/usr' and systemd_manager.found()
    systemd_unit_dir = systemd_manager.get_variable('systemdsystemunitdir')
  else
    systemd_unit_dir = get_option('prefix') / 'lib/systemd/system'
  endif
endif

foreach unit : ['ringroad-dataplane@.service', 'ringroad-control@.service',
                'ringroad-mcp@.service',
                'ringroad-gateway@.service']
  configure_file(input: unit + '.in', output: unit,
    configuration: {'bindir': get_option('prefix') / get_option('bindir')},
    install: true, install_dir: systemd_unit_dir)
endforeach
install_data('ringroad.target', install_dir: systemd_unit_dir)
# ringroad-deploy makes the units of other programs, and of users, from the same files.
install_data('ringroad-dataplane@.service.in', 'ringroad-control@.service.in',
  'ringroad-gateway@.service.in', 'ringroad.target', 'ringroad.sysusers.conf',
  'ringroad.tmpfiles.conf', 'ringroad.udev.rules',
  install_dir: get_option('prefix') / 'share/ringroad/packaging/systemd')
install_data('ringroad.sysusers.conf', rename: 'ringroad.conf',
  install_dir: get_option('prefix') / 'lib/sysusers.d')
install_data('ringroad.udev.rules', rename: '70-ringroad.rules',
  install_dir: get_option('prefix') / 'lib/udev/rules.d')
install_data('ringroad.tmpfiles.conf', rename: 'ringroad.conf',
  install_dir: get_option('prefix') / 'lib/tmpfiles.d')
