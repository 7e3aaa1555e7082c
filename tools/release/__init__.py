"""Builds the packages for tools/packages. The folders next to the modules hold their sources."""
