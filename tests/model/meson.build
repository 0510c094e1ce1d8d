# The models do not depend on the product's code, so the large searches are left to the suite long.
test('raft_model', find_program('check_model'), args: '--quick',
  suite: 'model', protocol: 'tap', env: ['PYTHONDONTWRITEBYTECODE=1'], timeout: 300)
test('raft_model_long', find_program('check_model'),
  suite: ['long', 'long-sim'], protocol: 'tap', env: ['PYTHONDONTWRITEBYTECODE=1'], timeout: 900)
