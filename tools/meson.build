# JSON as text for people, in all programs that answer questions.
answer_text_lib = static_library('ringroad_answer_text',
  'ringroad/terminal/draw.cc', 'ringroad/formats/fields.cc', 'ringroad/formats/survival.cc',
  'ringroad/terminal/table.cc', 'ringroad/terminal/units.cc',
  override_options: cold_options, dependencies: [system_dep, json_dep])
answer_text_dep = declare_dependency(link_with: answer_text_lib,
  dependencies: [system_dep, json_dep])

# Installed programs find libringroad below any prefix. The system knows its own folder.
# A package of this build puts Debian's libstdc++ into the same folder, so ours comes first.
library_rpath = (get_option('prefix') == '/usr' ? ''
                 : '$ORIGIN/../lib/ringroad:$ORIGIN/..' / get_option('libdir'))

# The CLI comes early, so that no CPU waits for its large unit at the end of a build.
subdir('ringroad-log')

cli_dependencies = [base_dep, net_dep, cards_dep, udp_sockets_dep,
  config_dep, json_dep, answer_text_dep,
  threads_dep, edit_dep, hugepages_dep, kernels_dep, control_shared_dep, pcap_dep,
  consensus_byzantine_dep, p256_dep, backup_file_dep]
version_argument = '-DRINGROAD_VERSION="' + meson.project_version() + '"'
subdir('mcp')
subdir('ringroad')
subdir('distributed_network_demo')
subdir('ringroad-fabric')
subdir('ringroad-cluster')
subdir('ringroad-vhost-fabric')
subdir('ringroad-gateway')
subdir('ringroad-gen')
subdir('ringroad-kernels')
subdir('ringroad-liar')
subdir('packaging/systemd')

# Clusters on one machine, from the installed programs. They find each other below any prefix.
cluster_tools = get_option('prefix') / 'share/ringroad'
foreach program, script : {'ringroad-deploy': 'deploy_distributed.py',
                           'ringroad-quickstart': 'quickstart.py'}
  configure_file(input: 'local_cluster/launcher.in', output: program,
    configuration: {'program': program, 'script': script},
    install: true, install_dir: get_option('prefix') / 'bin', install_mode: 'rwxr-xr-x')
  install_data(script, install_dir: cluster_tools)
endforeach
install_subdir('local_cluster', install_dir: cluster_tools,
  exclude_directories: '__pycache__', exclude_files: 'launcher.in')
install_data('../hugepages/reserve', rename: 'ringroad-hugepages',
  install_dir: get_option('prefix') / 'bin', install_mode: 'rwxr-xr-x')
# Where the released commits have it.
install_data('../hugepages/reserve', install_dir: cluster_tools, install_mode: 'rwxr-xr-x')

run_command('dev/link_programs', meson.project_build_root(), 'control/ringroad-control',
  'dataplane/ringroad-dataplane', 'tools/distributed_network_demo/distributed_network_demo',
  'tools/ringroad/ringroad', 'tools/ringroad-cluster/ringroad-cluster',
  'tools/ringroad-fabric/ringroad-fabric', 'tools/ringroad-gateway/ringroad-gateway',
  'tools/ringroad-gen/ringroad-gen', 'tools/ringroad-kernels/ringroad-kernels',
  'tools/ringroad-log/ringroad-log', 'tools/ringroad-vhost-fabric/ringroad-vhost-fabric',
  check: true)
