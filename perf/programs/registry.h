/* Opens Ringroad's registry and checks its results. Errors exit. */
#ifndef RINGROAD_PERF_REGISTRY_H
#define RINGROAD_PERF_REGISTRY_H

#include <dist_registry.h>

#include "perf/programs/load.h"

static inline void must(dist_registry_error_t error) {
  if (error != DIST_REGISTRY_OK) die("ringroad", dist_registry_strerror(error));
}

static inline dist_registry_t* open_registry(const struct Options* options) {
  dist_registry_t* registry;
  if (dist_registry_open(&(dist_net_options_t){.config_file = options->address}, &registry) !=
      DIST_NET_SUCCESS) {
    die("ringroad", dist_net_last_error());
  }
  return registry;
}

#endif
