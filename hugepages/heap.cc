// jemalloc's settings for the heap of a dataplane. MALLOC_CONF in the environment overrides them.
//
// The heap holds the replicated state: tens of MiB that are written, freed and written again. With
// 4 KiB pages, most accesses would first walk the page tables. So jemalloc asks for huge pages. It
// keeps a free page for a minute, since the kernel clears each page that it gives out again.
// heap_policy.h decides when to return pages earlier.
//
// All threads share one arena, since each arena takes two huge pages at once. Only consensus
// allocates often, and each thread has its own cache.
//
// By default, a small allocation would take new pages rather than split a large free range.
//
// Only programs link this file, and no library does.
extern "C" {
extern const char* const malloc_conf;
const char* const malloc_conf =
    "thp:always,narenas:1,dirty_decay_ms:60000,muzzy_decay_ms:0,"
    "lg_extent_max_active_fit:32";
}
