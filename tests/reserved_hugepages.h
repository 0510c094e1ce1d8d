// Reserves hugepages of 2 MB for a test, which takes root.
#pragma once

#include <fstream>
#include <string>

namespace ringroad {

// Has at least so many free hugepages while it lives; gives back what it added.
class Hugepages {
 public:
  explicit Hugepages(unsigned pages) : before_(count("nr_hugepages")) {
    const unsigned free = count("free_hugepages");
    if (free < pages) set(before_ + pages - free);
    enough_ = count("free_hugepages") >= pages;
  }
  ~Hugepages() { set(before_); }
  explicit operator bool() const { return enough_; }

 private:
  static std::string file(const char* name) {
    return std::string("/sys/kernel/mm/hugepages/hugepages-2048kB/") + name;
  }
  static unsigned count(const char* name) {
    unsigned pages = 0;
    std::ifstream(file(name)) >> pages;
    return pages;
  }
  static void set(unsigned pages) { std::ofstream(file("nr_hugepages")) << pages; }

  unsigned before_;
  bool enough_ = false;
};

}  // namespace ringroad
