#include "control/core/balance_model.h"

#include <algorithm>
#include <cmath>
#include <numeric>

namespace ringroad::control {
namespace {

constexpr double kCovarianceAtStart = 1;
// Features that do not vary would let it grow without end.
constexpr double kCovarianceMax = 100;

double product(const BalanceModel::Features& a, const BalanceModel::Features& b) {
  return std::inner_product(a.begin(), a.end(), b.begin(), 0.0);
}

}  // namespace

BalanceModel::BalanceModel() {
  for (std::size_t i = 0; i < kModelFeatures; ++i) covariance_[i][i] = kCovarianceAtStart;
}

double BalanceModel::predict(const Features& features) const { return product(weights_, features); }

void BalanceModel::learn(const Features& features, double outcome) {
  const double surprise = outcome - predict(features);
  const double step = std::max(kErrorStep, 1 / static_cast<double>(++examples_));
  error_ += step * (std::abs(surprise) - error_);
  error_without_ += step * (std::abs(outcome) - error_without_);
  const Features change = correction(features, surprise);
  for (std::size_t i = 0; i < kModelFeatures; ++i) weights_[i] += change[i];
}

BalanceModel::Features BalanceModel::correction(const Features& features, double surprise) {
  Features gain, change;
  for (std::size_t i = 0; i < kModelFeatures; ++i) gain[i] = product(covariance_[i], features);
  const double scale = kMemory + product(gain, features);
  const Features row = gain;  // the covariance is symmetric
  for (std::size_t i = 0; i < kModelFeatures; ++i) {
    gain[i] /= scale;
    change[i] = gain[i] * surprise;
  }
  double largest = 0;
  for (std::size_t i = 0; i < kModelFeatures; ++i) largest = std::max(largest, covariance_[i][i]);
  const double memory = largest < kCovarianceMax ? kMemory : 1.0;
  for (std::size_t i = 0; i < kModelFeatures; ++i) {
    for (std::size_t j = 0; j < kModelFeatures; ++j) {
      covariance_[i][j] = (covariance_[i][j] - gain[i] * row[j]) / memory;
    }
  }
  return change;
}

}  // namespace ringroad::control
