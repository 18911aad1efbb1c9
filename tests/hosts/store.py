"""`python store.py ADDRESS PORT` serves an S3 bucket named `bucket`, and prints a line when it is ready."""

from __future__ import annotations

import io
import logging
import sys
import threading

from moto.server import create_backend_app
from werkzeug import Request, Response
from werkzeug.serving import make_server


def main(address: str, port: str) -> None:
    store = create_backend_app("s3")
    store.test_client().put("/bucket")
    lock = threading.Lock()

    @Request.application
    def serve(request: Request) -> Response:
        # Only a lock makes moto's conditional writes atomic. A client that is cut off must not hold it.
        request.environ["wsgi.input"] = io.BytesIO(request.get_data())
        with lock:
            return Response.from_app(store, request.environ, buffered=True)

    logging.getLogger("werkzeug").setLevel(logging.CRITICAL)
    server = make_server(address, int(port), serve, threaded=True)
    print("ready", flush=True)
    server.serve_forever()


if __name__ == "__main__":
    main(*sys.argv[1:])
