"""A minimal S3 server in memory, which counts the downloads of chunks and can delay them."""

import threading
import urllib.parse
from collections.abc import Callable
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Self

Response = tuple[HTTPStatus, bytes, dict[str, str]]


def failure(status: HTTPStatus, code: str) -> Response:
    return status, f"<Error><Code>{code}</Code></Error>".encode(), {}


class WatchedStore:
    """Use it in a `with` statement. A node needs `options`."""

    def __init__(self, directory: Path) -> None:
        self.objects: dict[str, bytes] = {}
        self.downloads: list[tuple[str, int]] = []  # the key and size of each response for a chunk or an index
        self.before_download: Callable[[str], object] = lambda _: None  # may block
        self.denies_manifests = False
        store = self

        class Handler(BaseHTTPRequestHandler):
            protocol_version, disable_nagle_algorithm = "HTTP/1.1", True

            def respond(self) -> None:
                status, content, headers = store.serve(self)
                self.send_response(status)
                for name, value in {**headers, "Content-Length": str(len(content))}.items():
                    self.send_header(name, value)
                self.end_headers()
                self.wfile.write(content)

            do_GET = do_PUT = do_DELETE = respond  # noqa: N815

            def log_message(self, *_: object, **__: object) -> None:
                pass

        class Server(ThreadingHTTPServer):
            request_queue_size = 128

        self._server = Server(("127.0.0.1", 0), Handler)
        credentials = directory / "credentials"
        credentials.write_text("[default]\naws_access_key_id = test\naws_secret_access_key = test\n")
        self.options = ["--object-store", "s3://bucket", "--object-store-credentials-file", str(credentials)]
        self.options += ["--object-store-endpoint", f"http://127.0.0.1:{self._server.server_port}"]

    def __enter__(self) -> Self:
        threading.Thread(target=self._server.serve_forever, daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self._server.shutdown()
        self._server.server_close()

    def chunks_with(self, text: str) -> list[str]:
        objects = self.objects.copy()
        return [key for key in objects if key.startswith("chunks/") and text.encode() in objects[key]]

    def serve(self, request: BaseHTTPRequestHandler) -> Response:
        url = urllib.parse.urlsplit(request.path)
        key = urllib.parse.unquote(url.path).removeprefix("/bucket").lstrip("/")
        body = request.rfile.read(int(request.headers.get("content-length", 0)))
        if request.command == "PUT":
            if request.headers.get("if-none-match") and key in self.objects:
                return failure(HTTPStatus.PRECONDITION_FAILED, "PreconditionFailed")
            self.objects[key] = body
            return HTTPStatus.OK, b"", {}
        if request.command == "DELETE":
            self.objects.pop(key, None)
            return HTTPStatus.NO_CONTENT, b"", {}
        if not key:
            return self._list(dict(urllib.parse.parse_qsl(url.query)))
        if self.denies_manifests and key.startswith("backups/"):
            return failure(HTTPStatus.FORBIDDEN, "AccessDenied")
        if not key.startswith(("chunks/", "indexes/")):
            return self._get(key, request.headers.get("range"))
        self.before_download(key)
        response = self._get(key, request.headers.get("range"))
        self.downloads.append((key, len(response[1])))
        return response

    def _list(self, query: dict[str, str]) -> Response:
        objects = self.objects.copy()
        keys = sorted(key for key in objects if key.startswith(query.get("prefix", "")) and key > query.get("start-after", ""))
        text = "".join(f"<Contents><Key>{key}</Key><Size>{len(objects[key])}</Size></Contents>" for key in keys[:1_000])
        return HTTPStatus.OK, f"<ListBucketResult>{text}<IsTruncated>false</IsTruncated></ListBucketResult>".encode(), {}

    def _get(self, key: str, wanted: str | None) -> Response:
        content = self.objects.get(key)
        if content is None:
            return failure(HTTPStatus.NOT_FOUND, "NoSuchKey")
        if not wanted:
            return HTTPStatus.OK, content, {}
        first_text, last_text = wanted.removeprefix("bytes=").split("-")
        first = int(first_text)
        if first >= len(content):
            return failure(HTTPStatus.REQUESTED_RANGE_NOT_SATISFIABLE, "InvalidRange")
        part = content[first : int(last_text) + 1]
        return HTTPStatus.PARTIAL_CONTENT, part, {"Content-Range": f"bytes {first}-{first + len(part) - 1}/{len(content)}"}
