# The tests that take longest begin first.
subdir('package')
subdir('services')  # consensus uses its program
subdir('consensus')
subdir('metrics')
subdir('session')
subdir('deploy')
subdir('sealed')
subdir('discovery')
subdir('field')
subdir('endurance')  # uses programs of consensus and field
subdir('demo')
subdir('cluster')
subdir('memif')
subdir('qualify')
subdir('vhost')
subdir('agents')
subdir('python')  # uses a program of agents
subdir('users')
subdir('systemd')
subdir('client')
subdir('cli')
subdir('balance')
subdir('fabric')
