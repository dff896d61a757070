// The guarantee that clients have.
#pragma once

#include "protocol.h"

namespace model {

// Whether the replies so far are strictly serializable, also with one more read of any key by any
// majority that would answer now. A command without a reply takes effect once or never.
bool keepsGuarantee(const State& state, const Protocol& protocol);

}  // namespace model
