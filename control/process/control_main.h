// The body of ringroad-control's main(). It is in the library, because a unit of its own would
// compile all of control's headers a second time.
#pragma once

namespace ringroad::control {

// Returns the exit code.
int control_main(int argc, char** argv);

}  // namespace ringroad::control
