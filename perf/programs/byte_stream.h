/* What over_stream.c needs of a byte stream. Errors exit. */
#ifndef RINGROAD_PERF_BYTE_STREAM_H
#define RINGROAD_PERF_BYTE_STREAM_H

#include "perf/programs/load.h"

void open_stream(const struct Options* options, bool listens);
void write_stream(const char* bytes, size_t count);
/* Returns how many bytes it has read. 0 only if the program polls. */
size_t read_stream(char* bytes, size_t count_max);

#endif
