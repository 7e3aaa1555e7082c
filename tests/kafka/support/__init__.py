"""What the tests of the Kafka listener share. conftest.py has the fixtures."""
