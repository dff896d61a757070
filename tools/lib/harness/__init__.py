"""What the tools that test real processes share: nodes, other programs, RESP and waiting."""
