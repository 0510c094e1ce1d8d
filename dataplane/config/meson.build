# The schema is published as a file and built into the library.
config_schema_text = custom_target('config_schema_text',
  input: 'ringroad.schema.json', output: 'config_schema_text.cc',
  command: [find_program('python3'), files('embed_text.py'), '@INPUT@', '@OUTPUT@',
            'kConfigSchemaText'])
ringroad_config = static_library('ringroad_config',
  'check.cc',
  'did_you_mean.cc',
  'edit.cc',
  'fault.cc',
  'kept_rights.cc',
  'json_schema.cc',
  'parse_json.cc',
  'paths.cc',
  'print.cc',
  'read.cc',
  'schema.cc',
  'shared_settings.cc',
  'strict_json.cc',
  config_schema_text,
  override_options: cold_options,
  dependencies: [base_dep, system_dep, net_dep, json_dep, absl_status_dep])
config_dep = declare_dependency(link_with: ringroad_config,
  dependencies: [base_dep, system_dep, net_dep, absl_status_dep])
