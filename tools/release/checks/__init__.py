"""Installs each package outside the checkout and uses it, for tools/packages --check."""
