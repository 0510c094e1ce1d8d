// The model behind `adaptive`: predicts, from a node's load and its latest results, how long each
// request in its queue will take. It predicts the logarithm of the ratio to the node's own average:
// so one set of weights serves slow and fast nodes alike.
//
// It learns by recursive least squares, which forget (Haykin, Adaptive Filter Theory, chapter 10).
// They need no learning rate, which would have to fit the cluster.
#pragma once

#include <array>
#include <cstdint>

#include "dataplane/base/balance_table.h"

namespace ringroad::control {

class BalanceModel {
 public:
  // 1, trend of the last results, change of the queue, CPU, memory, network; each about -1 to 1.
  using Features = std::array<double, kModelFeatures>;
  static constexpr std::array<const char*, kModelFeatures> kFeatureNames = {
      "constant", "trend", "queue", "cpu", "memory", "network"};

  BalanceModel();

  // The expected logarithm of the ratio.
  double predict(const Features& features) const;
  void learn(const Features& features, double outcome);

  const Features& weights() const { return weights_; }
  // Mean absolute errors of late, of the model and of the guess that nothing changes.
  double error() const { return error_; }
  double error_without() const { return error_without_; }
  // Whether its predictions are near enough to choose by them.
  bool is_good() const { return examples_ >= kExamplesMin && error_ < kErrorMax; }

 private:
  static constexpr std::uint64_t kExamplesMin = 20;
  static constexpr double kErrorMax = 0.7;  // a factor of two
  static constexpr double kErrorStep = 0.02;
  static constexpr double kMemory = 0.99;  // of an example's weight is left at the next one

  // Returns the change of the weights. `surprise`: the outcome less its prediction.
  Features correction(const Features& features, double surprise);

  Features weights_{};
  std::array<Features, kModelFeatures> covariance_{};
  double error_ = 0, error_without_ = 0;
  std::uint64_t examples_ = 0;
};

}  // namespace ringroad::control
