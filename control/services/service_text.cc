#include "control/services/service_text.h"

#include <cstring>
#include <limits>
#include <span>

#include "absl/strings/str_cat.h"

namespace ringroad::control {
namespace {

using Json = nlohmann::json;

// False: it is there, and is no text or does not fit with its NUL.
bool read_word(const Json& object, const char* key, std::span<char> to, std::size_t& bytes) {
  bytes = 0;
  const auto found = object.find(key);
  if (found == object.end()) return true;
  if (!found->is_string()) return false;
  const std::string& text = found->get_ref<const std::string&>();
  if (text.size() >= to.size() || text.find('\0') != std::string::npos) return false;
  std::memcpy(to.data(), text.data(), text.size());
  bytes = text.size();
  return true;
}

// False: it is there, and is no whole number that `T` holds.
template <typename T>
bool read_whole(const Json& object, const char* key, T& to) {
  const auto found = object.find(key);
  if (found == object.end()) return true;
  if (!found->is_number_integer()) return false;
  const auto number = found->get<std::int64_t>();
  if (number < 0 || static_cast<std::uint64_t>(number) > std::numeric_limits<T>::max()) {
    return false;
  }
  to = static_cast<T>(number);
  return true;
}

std::string read_service_endpoints(const Json& value, ServiceRecord& record) {
  const auto found = value.find("endpoints");
  if (found == value.end()) return "";
  if (!found->is_array() || found->size() > kServiceEndpointsMax) {
    return absl::StrCat("/endpoints: expected at most ", kServiceEndpointsMax);
  }
  for (const Json& endpoint : *found) {
    ServiceEndpoint& place = record.endpoints[record.endpoint_count];
    std::size_t bytes = 0;
    const bool is_good =
        endpoint.is_object() && read_word(endpoint, "address", place.address, bytes) &&
        is_service_address({place.address, bytes}) && read_whole(endpoint, "port", place.port);
    if (!is_good) {
      return absl::StrCat("/endpoints/", record.endpoint_count,
                          ": expected an address of 1 to 63 visible ASCII characters, and a port");
    }
    ++record.endpoint_count;
  }
  return "";
}

}  // namespace

std::string read_service(const Json& value, ServiceRecord& record) {
  record = {};
  if (!value.is_object()) return "/: expected an object";
  std::size_t bytes = 0;
  constexpr const char* kWord =
      ": expected 1 to 55 visible ASCII characters, without quotes and backslashes";
  if (!read_word(value, "type", record.type, bytes) || !is_service_word({record.type, bytes})) {
    return absl::StrCat("/type", kWord);
  }
  if (!read_word(value, "name", record.name, bytes) || !is_service_word({record.name, bytes})) {
    return absl::StrCat("/name", kWord);
  }
  if (!read_word(value, "zone", record.zone, bytes)) return "/zone: expected at most 63 bytes";
  const std::span metadata(record.metadata, kServiceMetadataMax + 1);
  if (!read_word(value, "metadata", metadata, bytes)) {
    return absl::StrCat("/metadata: expected text of at most ", kServiceMetadataMax,
                        " bytes, without a NUL");
  }
  record.metadata_bytes = static_cast<std::uint32_t>(bytes);
  if (!read_whole(value, "node_id", record.node) || record.node > kNodesMax) {
    return "/node_id: expected 1 to 64";
  }
  if (!read_whole(value, "process_id", record.process) ||
      !read_whole(value, "process_started", record.process_started) ||
      !read_whole(value, "registered_ms", record.registered_ms)) {
    return "/process_id, /process_started, /registered_ms: expected whole numbers";
  }
  return read_service_endpoints(value, record);
}

Json endpoints_json(const ServiceReach& service) {
  Json endpoints = Json::array();
  for (std::uint32_t i = 0; i < service.endpoint_count && i < kServiceEndpointsMax; ++i) {
    endpoints.push_back(
        {{"address", service.endpoints[i].address}, {"port", service.endpoints[i].port}});
  }
  return endpoints;
}

Json service_json(const ServiceRecord& record) {
  return {{"type", record.type},
          {"name", record.name},
          {"node_id", record.node},
          {"zone", record.zone},
          {"endpoints", endpoints_json(record)},
          {"metadata", record.metadata},
          {"process_id", record.process},
          {"process_started", record.process_started},
          {"registered_ms", record.registered_ms}};
}

}  // namespace ringroad::control
