gen_deps = [base_dep, system_dep, config_dep, cards_dep, json_dep, threads_dep, absl_status_dep]
gen_traffic_lib = static_library('ringroad_gen_traffic',
  'feedback.cc', 'pinger.cc', 'sequence_checker.cc', 'size_mix.cc', 'traffic_plan.cc',
  'traffic_role.cc', 'traffic_sink.cc', 'traffic_source.cc', 'trial_role.cc',
  cpp_args: fast_path_arguments,
  dependencies: gen_deps)
# What comes before the traffic, and after it.
gen_results_lib = static_library('ringroad_gen_results',
  'consensus_result.cc', 'hgrm.cc', 'machine.cc', 'measured_limits.cc', 'options.cc',
  'qualification.cc', 'qualifier.cc', 'qualify_result.cc', 'result_json.cc', 'result_table.cc',
  'session.cc', 'summary.cc', 'threshold_search.cc', 'traffic_result.cc', 'wire_limit.cc',
  override_options: cold_options, dependencies: [gen_deps, cli11_dep, consensus_replica_dep])
gen_dep = declare_dependency(link_with: [gen_results_lib, gen_traffic_lib], dependencies: gen_deps)

# Load on consensus.
gen_consensus_lib = static_library('ringroad_gen_consensus',
  'consensus_requests.cc', 'consensus_role.cc',
  cpp_args: request_arguments, link_with: registry_client_lib,
  dependencies: [gen_dep, consensus_replica_dep, host_dep])
gen_consensus_dep = declare_dependency(link_with: gen_consensus_lib,
  dependencies: [gen_dep, consensus_replica_dep, host_dep])

# Its requests to the control process. libringroad hides the function that makes them.
gen_ports_lib = static_library('ringroad_gen_ports',
  'node_ports.cc', '../../dataplane/client/control_call.cc',
  override_options: cold_options, dependencies: gen_deps)
# The generator as a program of a node.
gen_driver_lib = static_library('ringroad_gen_driver', 'application_driver.cc', 'node_choice.cc',
  link_with: gen_ports_lib,
  cpp_args: fast_path_arguments, dependencies: [gen_dep, client_dep, host_dep])
gen_driver_dep = declare_dependency(link_with: gen_driver_lib,
  dependencies: [gen_dep, client_dep, host_dep])

report_page_text = custom_target('report_page_text',
  input: 'report_page.py', output: 'report_page_text.cc',
  command: [find_program('python3'), files('../../dataplane/config/embed_text.py'), '@INPUT@',
            '@OUTPUT@', 'kReportPageText'])
# Apart, since clang-tidy reads the other sources also where nothing has made this one.
report_page_lib = static_library('ringroad_gen_report_page', report_page_text)
gen_exe = executable('ringroad-gen', 'main.cc', 'consensus_run.cc', 'inline_host.cc',
  link_with: report_page_lib,
  dependencies: [gen_driver_dep, gen_consensus_dep, embedded_node_dep, heap_dep],
  install: true, install_rpath: library_rpath)
