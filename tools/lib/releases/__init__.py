"""The parts of tools/compat."""
