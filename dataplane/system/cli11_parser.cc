// CLI11's functions, for all programs. From CLI11 2.3 on, its headers can leave them out.
#include <CLI/CLI.hpp>
#include <CLI/impl/App_inl.hpp>
#include <CLI/impl/Config_inl.hpp>
#include <CLI/impl/Formatter_inl.hpp>
#include <CLI/impl/Option_inl.hpp>
#include <CLI/impl/Split_inl.hpp>
#include <CLI/impl/StringTools_inl.hpp>
#include <CLI/impl/Validators_inl.hpp>
#if __has_include(<CLI/impl/Argv_inl.hpp>)  // from 2.4 on
#include <CLI/impl/Argv_inl.hpp>
#include <CLI/impl/Encoding_inl.hpp>
#endif
#if __has_include(<CLI/impl/ExtraValidators_inl.hpp>)  // from 2.6 on
#include <CLI/impl/ExtraValidators_inl.hpp>
#endif
