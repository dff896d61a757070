"""What tools/package and tools/install generate, and the checks of what they install."""
