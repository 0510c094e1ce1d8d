python = find_program('python3')

foreach name, script : {
  'rules_of_the_tree': 'tidy.py',
  'planted_violations': 'tidy_test.py',
  'case_counting': 'run_tests_test.py',
  'ci_steps': 'ci_test.py',
  'figures_framework': 'perf_run_test.py',
  'builds_compared': 'perf_against_test.py',
  'cycles_by_stage': 'perf_stages_test.py',
  'checked_sources': 'clang_tidy_test.py',
  'unity_files': 'relative_unity_test.py',
  'packages': 'setup_test.py',
  'old_python': 'old_python_test.py',
  'generated_pages': 'manual_test.py',
}
  test(name, python, args: files(script), suite: 'tidy', protocol: 'tap',
    env: ['PYTHONDONTWRITEBYTECODE=1'])
endforeach
