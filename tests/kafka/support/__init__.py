"""What the tests in tests/kafka and tests/system share. fixtures.py has the fixtures."""

import pkgutil

import pytest

# Makes failed assertions in the modules of this package show their values.
pytest.register_assert_rewrite(*(f"{__name__}.{module.name}" for module in pkgutil.iter_modules(__path__)))
