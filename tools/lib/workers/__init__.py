"""The soak of job queue workers: `tools/soak workers`."""
