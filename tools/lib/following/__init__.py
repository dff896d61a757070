"""The tests of martlet-dump follow, verify and cutover."""
