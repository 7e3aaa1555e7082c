"""Presents message headers as text, which tracing libraries expect."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, MutableMapping


class HeaderCarrier(MutableMapping[str, str]):
    """A copy of headers that OpenTelemetry's ``inject`` and ``extract`` accept as a carrier.

    To send, call ``inject(carrier)`` and pass the carrier as ``headers``. To receive, call
    ``extract(andyx.HeaderCarrier(job.headers))``. If a name repeats, its first value is read.
    """

    def __init__(
        self, headers: Mapping[str, bytes] | Iterable[tuple[str, bytes]] | None = None
    ) -> None:
        if isinstance(headers, HeaderCarrier):
            headers = headers.headers
        pairs = headers.items() if isinstance(headers, Mapping) else headers or ()
        self.headers: list[tuple[str, bytes]] = list(pairs)
        """The (name, bytes) pairs that are sent. Values that are not text remain unchanged."""

    def __getitem__(self, name: str) -> str:
        for key, value in self.headers:
            if key == name:
                return value.decode("utf-8", "replace")
        raise KeyError(name)

    def __setitem__(self, name: str, value: str) -> None:
        header = name, value.encode()
        self.headers = [*(one for one in self.headers if one[0] != name), header]

    def __delitem__(self, name: str) -> None:
        if name not in self:
            raise KeyError(name)
        self.headers = [one for one in self.headers if one[0] != name]

    def __iter__(self) -> Iterator[str]:
        return iter(dict(self.headers))

    def __len__(self) -> int:
        return len(dict(self.headers))

    def __repr__(self) -> str:
        return f"HeaderCarrier({self.headers!r})"
