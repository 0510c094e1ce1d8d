// The functions of dist_net.h that sign data and check signatures. The node's control process has
// the keys and does the work.
#include <cstring>
#include <string>
#include <utility>

#include "dataplane/client/base64.h"
#include "dataplane/client/context.h"
#include "dataplane/client/control_call.h"
#include "dataplane/client/dist_net.h"
#include "dataplane/client/error.h"
#include "dataplane/client/guard.h"

using namespace ringroad::client;

namespace {

using Json = nlohmann::json;

std::string text_of(const void* data, std::size_t size) {
  return to_base64({static_cast<const unsigned char*>(data), size});
}

// Whether the arguments can be data and a signature; else the error is recorded.
bool are_sizes_right(std::size_t data_size, std::size_t signature_size) {
  if (data_size > DIST_NET_SIGNED_BYTES_MAX) {
    fail(DIST_NET_TOO_LARGE, "data: " + std::to_string(data_size) + " bytes of at most " +
                                 std::to_string(DIST_NET_SIGNED_BYTES_MAX));
    return false;
  }
  if (signature_size > DIST_NET_SIGNATURE_BYTES_MAX) {
    fail(DIST_NET_BAD_SIGNATURE, "it is longer than any");
    return false;
  }
  return true;
}

dist_net_error_t odd_answer() {
  return fail(DIST_NET_VERSION, "the control process's answer is none that this library knows");
}

}  // namespace

extern "C" {

dist_net_error_t dist_net_sign(dist_net_context_t* context, const void* data, size_t data_size,
                               void* signature, size_t* signature_size, uint32_t timeout_ms) {
  return guarded([&] {
    if ((data == nullptr && data_size != 0) || signature_size == nullptr ||
        (signature == nullptr && *signature_size != 0)) {
      return fail(DIST_NET_INVALID_ARGUMENT);
    }
    const dist_net_context* found = find_context(context);
    if (found == nullptr || !are_sizes_right(data_size, 0)) return dist_net_error_details().error;
    Json answer;
    const dist_net_error_t error =
        ask_control(found->control_socket(), "signature.make", {{"data", text_of(data, data_size)}},
                    timeout_ms, answer);
    if (error != DIST_NET_SUCCESS) return error;
    const auto text = answer.find("signature");
    if (text == answer.end() || !text->is_string()) return odd_answer();
    const auto made = from_base64(text->get_ref<const std::string&>());
    if (!made || made->size() > DIST_NET_SIGNATURE_BYTES_MAX) return odd_answer();
    const std::size_t room = std::exchange(*signature_size, made->size());
    if (room < made->size()) {
      return fail(DIST_NET_TOO_LARGE, "the signature has " + std::to_string(made->size()) +
                                          " bytes, and there is space for " + std::to_string(room));
    }
    std::memcpy(signature, made->data(), made->size());
    return DIST_NET_SUCCESS;
  });
}

dist_net_error_t dist_net_verify(dist_net_context_t* context, const void* data, size_t data_size,
                                 const void* signature, size_t signature_size,
                                 raft_node_id_t* signer, uint32_t timeout_ms) {
  return guarded([&] {
    if ((data == nullptr && data_size != 0) || (signature == nullptr && signature_size != 0) ||
        signer == nullptr) {
      return fail(DIST_NET_INVALID_ARGUMENT);
    }
    *signer = 0;
    const dist_net_context* found = find_context(context);
    if (found == nullptr || !are_sizes_right(data_size, signature_size)) {
      return dist_net_error_details().error;
    }
    Json answer;
    const dist_net_error_t error = ask_control(
        found->control_socket(), "signature.check",
        {{"data", text_of(data, data_size)}, {"signature", text_of(signature, signature_size)}},
        timeout_ms, answer);
    if (error != DIST_NET_SUCCESS) return error;
    const auto node = answer.find("node_id"), fault = answer.find("fault");
    if (node == answer.end() || fault == answer.end() || !fault->is_string()) return odd_answer();
    if (!fault->get_ref<const std::string&>().empty()) {
      return fail(DIST_NET_BAD_SIGNATURE, fault->get<std::string>());
    }
    if (!node->is_number_unsigned()) return odd_answer();
    *signer = node->get<raft_node_id_t>();
    return DIST_NET_SUCCESS;
  });
}

}  // extern "C"
