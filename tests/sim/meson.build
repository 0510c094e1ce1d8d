# Sanitizers slow simulations tenfold.
is_sanitized = get_option('sanitize') != 'none'
slow_build = is_sanitized ? ['-DRINGROAD_SLOW_BUILD'] : []

subdir('history')
subdir('link')
subdir('consensus')
subdir('byzantine')
subdir('gossip')
subdir('streams')
subdir('histories')
subdir('lifecycle')
subdir('agents')
subdir('services')

# Each run is a program and its arguments. The suite sim has a few fixed seeds.
direct_sim = [consensus_programs['consensus_sim'], '--mode', 'direct', '--from', '1001']
gossip_sizes = ['--nodes', '2', '4', '8', '16', '32', '64']
lossy_gossip = [gossip_sim, '--loss', '5', '--seeds', '1']
sim_runs = {
  'balance_sim': [balance_sim, '--servers', '5', '--seeds', '1', '--services', '30'],
  'byzantine_liars': [byzantine_liars],
  'consensus_sim_direct': direct_sim + ['--seeds', '40'],
  'consensus_sim_links': [consensus_programs['consensus_sim'], '--seeds', '10'],
  'gossip_sim': [gossip_sim, gossip_sizes, '--seeds', '5'],
  'gossip_sim_loss': lossy_gossip + ['--nodes', '8', '64', '--minutes', '4'],
  'gossip_sim_wide': [gossip_sim, '--profile', 'wide', '--nodes', '5', '32', '--seeds', '5'],
  'large_clusters': [consensus_programs['large_clusters'], '--seeds', '1'],
  'link_sim': [link_sim, '--seeds', '40', '--messages', '8000'],
  'partition_sweep': [consensus_programs['partition_sweep'], '--seeds', '50'],
  'sealed_sim': [sealed_sim, '--frames', '50000'],
  'twins': [twins, '--nodes', '4', '7', '--scenarios', '150', '20'],
  'twins_enumerated': [twins, '--nodes', '4', '--enumerate', '1'],
}
# The suite long has enough seeds to meet every fault, and to find every planted bug.
long_runs = is_sanitized ? {} : {
  'balance_sim_long': [balance_sim, '--servers', '5', '16', '64', '--seeds', '1',
                       '--services', '100'],
  'byzantine_liars_long': [byzantine_liars, '--mixes', '60'],
  'byzantine_planted_bugs': [byzantine_planted_bugs],
  'consensus_sim_direct_long': direct_sim + ['--seeds', '2000', '--every-fault', '--every-pair'],
  'consensus_sim_links_long': [consensus_programs['consensus_sim'], '--seeds', '300',
                               '--every-pair'],
  'gossip_sim_long': [gossip_sim, gossip_sizes, '--seeds', '30'],
  'gossip_sim_loss_long': lossy_gossip + ['--minutes', '60'],
  'large_clusters_long': [consensus_programs['large_clusters'], '--seeds', '40', '--every-fault'],
  'link_sim_long': [link_sim, '--seeds', '300', '--at-least', '1200000'],
  'partition_sweep_long': [consensus_programs['partition_sweep'], '--seeds', '1500'],
  'planted_bugs': [planted_bugs],
  'sealed_sim_long': [sealed_sim, '--frames', '10000000'],
  'twins_long': [twins, '--nodes', '4', '7', '--scenarios', '2000', '400'],
  'twins_enumerated_long': [twins, '--nodes', '4', '--enumerate', '2'],
}
foreach name, command : sim_runs + long_runs
  arguments = []
  foreach index : range(1, command.length())
    arguments += command[index]
  endforeach
  test(name, command[0], args: arguments, protocol: 'tap',
    suite: name in sim_runs ? 'sim' : ['long', 'long-sim'],
    timeout: name in sim_runs ? 300 : 1500)
endforeach
