// Brings the engine in line with the records: for what an earlier release has stored, for a topic
// that a stream takes over, and after an agent has removed a stream's topic.
//
// Each step is one command, so any gateway continues an interrupted migration. The first step
// rewrites the stream's record.
#pragma once

#include "tools/ringroad-gateway/jetstream/catalog.h"

namespace ringroad::gateway {

// Gives the stream a complete index. Without `may_create`, its topic or queue has to exist.
Task<> migrate_stream(agent::Line& line, Engine& engine, StreamPointer stream, bool may_create);
// Gives the consumer a group.
Task<> migrate_consumer(Engine& engine, StreamPointer stream, ConsumerPointer consumer);

}  // namespace ringroad::gateway
