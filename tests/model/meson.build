# A minute of CPU time when the models have changed.
test('raft_model', find_program('check_model'),
     suite: 'model', protocol: 'tap', env: ['PYTHONDONTWRITEBYTECODE=1'],
     timeout: 900)
