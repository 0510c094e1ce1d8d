// Refusals of the node's consensus, as errors of the C API and in words.
#include "consensus/client/registry_words.h"

#include <gtest/gtest.h>

#include <set>
#include <string>

namespace ringroad {
namespace {

using host::RegistryOutcome;

TEST(RegistryWords, EachOutcomeIsAnErrorOfItsOwnWithATextOfItsOwn) {
  std::set<dist_registry_error_t> errors;
  std::set<std::string> texts;
  for (std::uint8_t i = 0; i < host::kRegistryOutcomes; ++i) {
    const dist_registry_error_t error = error_of(RegistryOutcome{i});
    EXPECT_TRUE(errors.insert(error).second) << "outcome " << int{i} << " says what another does";
    EXPECT_TRUE(texts.insert(text_of(error)).second) << text_of(error);
    EXPECT_STRNE(text_of(error), "unknown") << "outcome " << int{i};
  }
}

// Programs and nodes of different releases meet: a number that was given once keeps its meaning.
TEST(RegistryWords, KeepTheirNumbers) {
  EXPECT_EQ(error_of(RegistryOutcome{0}), DIST_REGISTRY_OK);
  EXPECT_EQ(error_of(RegistryOutcome{3}), DIST_REGISTRY_LOG_FULL);
  EXPECT_EQ(error_of(RegistryOutcome{8}), DIST_REGISTRY_BAD_REQUEST);
  EXPECT_EQ(error_of(RegistryOutcome{9}), DIST_REGISTRY_BUSY);
  EXPECT_EQ(error_of(RegistryOutcome{10}), DIST_REGISTRY_TRANSFERRING);
  EXPECT_EQ(error_of(RegistryOutcome{11}), DIST_REGISTRY_DRAINING);
  EXPECT_EQ(error_of(RegistryOutcome{12}), DIST_REGISTRY_NOT_VOTER);
  EXPECT_EQ(error_of(RegistryOutcome{13}), DIST_REGISTRY_OTHER_VERSION);
}

TEST(RegistryWords, AnOutcomeOfALaterReleaseIsCalledThat) {
  EXPECT_EQ(error_of(RegistryOutcome{host::kRegistryOutcomes}), DIST_REGISTRY_OTHER_VERSION);
  EXPECT_EQ(error_of(RegistryOutcome{255}), DIST_REGISTRY_OTHER_VERSION);
}

}  // namespace
}  // namespace ringroad
