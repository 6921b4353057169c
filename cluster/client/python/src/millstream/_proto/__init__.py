"""The messages of proto/api/v1, written by scripts/generate.py."""
