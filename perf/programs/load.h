/* Shared by the programs that perf/user_programs.py compares: options, clocks and payloads. */
#ifndef RINGROAD_PERF_LOAD_H
#define RINGROAD_PERF_LOAD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { kPidsMax = 32 };

struct Options {
  const char* role;
  const char* address;  /* a node's configuration, or HOST:PORT */
  const char* counters; /* a file in which readers count their commands */
  uint32_t peer;        /* a node id */
  uint32_t pair;        /* tells apart programs that share their nodes */
  size_t size;          /* of a message: a multiple of 32 bytes */
  size_t size_max;      /* if larger, sizes vary from `size` to this; never smaller */
  double seconds, warmup_seconds;
  double rate;                   /* messages a second; 0: as many as it can */
  uint32_t window;               /* writes in flight, or ZeroMQ's high-water mark */
  size_t batch_bytes;            /* of a source's batch; 0: as many as a transport takes */
  uint32_t first_trips;          /* single round trips before a source begins */
  bool polls;                    /* it never sleeps */
  int pids[kPidsMax], pid_count; /* other processes whose CPU time counts */
};

/* Exits on a wrong command line. */
struct Options read_options(int argc, char** argv);
_Noreturn void die(const char* what, const char* why);

uint64_t now_ns(void);
/* A TCP connection with options->address, without Nagle's algorithm. */
int open_tcp(const struct Options* options, bool listens);

/* The size of the message with this number. Both ends draw the same sizes, in steps of 32 bytes. */
static inline size_t message_size(const struct Options* options, uint64_t number) {
  if (options->size_max == options->size) return options->size;
  uint64_t mixed = number * 0x9e3779b97f4a7c15;
  mixed = (mixed ^ mixed >> 32) * 0x9e3779b97f4a7c15 >> 32;
  return options->size + (mixed * ((options->size_max - options->size) / 32 + 1) >> 32) * 32;
}

/* Writes each byte of the message with this number. Another function compares each, or exits. */
void write_message(void* message, size_t size, uint64_t number);
void check_message(const void* message, size_t size, uint64_t number);

/* Calls step() through the warm-up and the measured time, and prints the result as JSON. step()
 * returns how many messages it has finished, and may call record_latency(). */
void measure(const struct Options* options, uint64_t (*step)(void));
void record_latency(uint64_t ns);

#endif
