/* distributed_network_demo: what a program of a Ringroad cluster does, one call explained after the
 * other. Attaches to a node that runs on this machine, plays one scenario for some seconds, sums up
 * and detaches. Uses the public headers of libringroad, and nothing else of Ringroad.
 */

#include "tools/distributed_network_demo/demo.h"

static int play(Demo* demo) {
  switch (demo->options.scenario) {
    case 1:
      return run_point_to_point(demo, false);
    case 2:
      return run_broadcast(demo);
    case 3:
      return run_consensus(demo);
    case 4:
      return run_point_to_point(demo, true);
    case 5:
      return run_failover(demo);
    case 6:
      return run_byzantine(demo);
    default:
      return run_agents(demo);
  }
}

int main(int argc, char** argv) {
  Demo demo = {.interrupted = false};
  int code = read_options(argc, argv, &demo.options);
  if (code != -1) return code;
  block_signals();
  code = attach(&demo);
  if (code == -1) code = play(&demo);
  dist_net_shutdown(); /* detaches; the node and its other programs go on */
  return code;
}
