"""A server on loopback that answers WebHDFS's requests for reading, from a local folder."""

import json
import os
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread
from urllib.parse import parse_qsl, unquote, urlsplit


def _status(path):
    found, kind = path.stat(), "DIRECTORY" if path.is_dir() else "FILE"
    return {"pathSuffix": path.name, "type": kind, "length": found.st_size, "modificationTime": found.st_mtime * 1000}


class _Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        url = urlsplit(self.path)
        path, asked = self.server.root / unquote(url.path).removeprefix("/webhdfs/v1/"), dict(parse_qsl(url.query))
        if not os.path.exists(path):
            answer = {"RemoteException": {"exception": "FileNotFoundException", "message": url.path}}
        elif asked["op"] == "OPEN":
            answer = path.read_bytes()[int(asked.get("offset", 0)) :][: int(asked.get("length", 1 << 30))]
        elif asked["op"] == "LISTSTATUS":
            answer = {"FileStatuses": {"FileStatus": [_status(one) for one in path.iterdir()]}}
        else:
            answer = {"FileStatus": _status(path)}
        self.send_response(200 if os.path.exists(path) else 404)
        self.end_headers()
        self.wfile.write(answer if isinstance(answer, bytes) else json.dumps(answer).encode())

    def log_message(self, *said):
        pass


@contextmanager
def serving(root):
    """The port of a server."""
    with ThreadingHTTPServer(("127.0.0.1", 0), _Handler) as server:
        server.root = root
        Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield server.server_port
        finally:
            server.shutdown()
