"""What the Python test suites share: seeds, ports, and real servers."""
