# How much the simulations do in a test run; one that is not listed does not run. Sanitizers slow
# them tenfold. README.md has the commands of long runs.
if get_option('sanitize') == 'none'
  slow_build = []
  sim_arguments = {
    'balance_sim': ['--servers', '5', '16', '64', '--seeds', '1'],
    'byzantine_planted_bugs': [],
    'consensus_sim_direct': ['--mode', 'direct', '--from', '1001', '--seeds', '1000',
                             '--every-fault', '--every-pair'],
    'consensus_sim_links': ['--seeds', '300', '--every-pair'],
    'gossip_sim': ['--nodes', '2', '4', '8', '16', '32', '64', '--seeds', '30'],
    'gossip_sim_loss': ['--minutes', '60'],
    'large_clusters': ['--seeds', '40', '--every-fault'],
    'link_sim': ['--seeds', '60', '--at-least', '1200000'],
    'partition_sweep': ['--seeds', '1500'],
    'planted_bugs': [],
    'sealed_sim': ['--frames', '10000000'],
    'twins': ['--nodes', '4', '7', '--scenarios', '2000', '400'],
    'twins_enumerated': ['--nodes', '4', '--enumerate', '2'],
  }
else
  slow_build = ['-DRINGROAD_SLOW_BUILD']
  sim_arguments = {
    'consensus_sim_direct': ['--mode', 'direct', '--from', '1001', '--seeds', '20'],
    'consensus_sim_links': ['--seeds', '5'],
    'gossip_sim': ['--nodes', '2', '4', '8', '16', '32', '64', '--seeds', '5'],
    'gossip_sim_loss': ['--nodes', '8', '64', '--minutes', '4'],
    'large_clusters': ['--seeds', '1'],
    'link_sim': ['--seeds', '40', '--messages', '8000'],
    'partition_sweep': ['--seeds', '50'],
    'sealed_sim': ['--frames', '50000'],
    'twins': ['--nodes', '4', '7', '--scenarios', '150', '20'],
    'twins_enumerated': ['--nodes', '4', '--enumerate', '1'],
  }
endif

subdir('history')
subdir('link')
subdir('consensus')
subdir('byzantine')
subdir('gossip')
subdir('balance')
