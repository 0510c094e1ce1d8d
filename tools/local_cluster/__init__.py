"""A Ringroad cluster on this machine: nodes, and a fabric for their network.

deployment.py        a cluster that outlives the program which started it
joining.py           init and join: one node of a cluster of several machines
installing.py        where that node's files go; units.py and supervisor.py keep it running
rolling.py           restarts nodes of either kind
service_files.py     root's access to the directories of that node's user
deploying_hosts.py   runs init and join on other machines, by ssh; host_node.py is its other end
temporary_cluster.py a cluster that ends with that program
node_files.py        the files of one node, its configuration first
place.py             whether this is the source tree or an installation
programs.py          the built programs and their command lines
process.py           identifies and ends a process
program.py           a child process and its output
waiting.py           waits for conditions, and defines the package's exception
"""
