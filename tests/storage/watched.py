"""An S3 server in this process that notes each request, and lets a test answer in its place."""

import logging
import threading
import uuid
from contextlib import contextmanager
from dataclasses import dataclass
from urllib.parse import parse_qs

import boto3
import fsspec
import pyarrow as pa
from moto.server import DomainDispatcherApplication, create_backend_app
from typer.testing import CliRunner
from werkzeug.serving import make_server

import pbio_spark as pbio
from pbio_spark.cli import app

SETUP = "setup"
"""The access key of requests that are not noted."""
DENIED = 403, "AccessDenied"


@dataclass
class Request:
    kind: str
    key: str
    """Of a listing, its prefix."""
    access_key: str
    token: str | None
    is_exclusive: bool = False
    is_cut: bool = False
    late_answer: tuple[int, str] | None = None
    """It replaces the reply after the request has been carried out."""
    sent: int = 0


def _request_of(environ):
    query, kind = parse_qs(environ["QUERY_STRING"], keep_blank_values=True), environ["REQUEST_METHOD"]
    names = {"list-type": "LIST", "delete": "DELETE MANY", "partNumber": "PART", "uploads": f"{kind} UPLOADS"}
    kind = "COPY" if "HTTP_X_AMZ_COPY_SOURCE" in environ else next((names[n] for n in names if n in query), kind)
    key = query["prefix"][0] if "prefix" in query else "/".join(environ["PATH_INFO"].split("/")[2:])
    access_key = environ.get("HTTP_AUTHORIZATION", "").partition("Credential=")[2].partition("/")[0]
    return Request(kind, key, access_key, environ.get("HTTP_X_AMZ_SECURITY_TOKEN"), "HTTP_IF_NONE_MATCH" in environ)


class Watched:
    """A bucket. `answer` may return a status and a code for a request, or set its `is_cut`."""

    def __init__(self):
        self._moto = DomainDispatcherApplication(create_backend_app)

    def serve(self, url):
        self.options = {"storage.endpoint_url": url, "storage.key": "dummy", "storage.secret": "dummy-secret"}
        keys = {"aws_access_key_id": SETUP, "aws_secret_access_key": "dummy-secret", "region_name": "us-east-1"}
        self.url, self.client = url, boto3.client("s3", endpoint_url=url, **keys)

    def renew(self):
        self.name, self.requests, self.answer = uuid.uuid4().hex, [], lambda request: None
        self.root = f"s3://{self.name}"
        self.client.create_bucket(Bucket=self.name)

    def __call__(self, environ, start_response):
        request = _request_of(environ)
        if request.access_key == SETUP:
            return self._moto(environ, start_response)
        self.requests.append(request)
        if (own := self.answer(request)) is not None:
            environ["wsgi.input"].read(int(environ.get("CONTENT_LENGTH") or 0))
        elif (own := request.late_answer) is not None:
            list(self._moto(environ, lambda *_: None))
        if own is not None:
            start_response(f"{own[0]} No", [("Content-Type", "application/xml")])
            return [b"" if request.kind == "HEAD" else f"<Error><Code>{own[1]}</Code><Message/></Error>".encode()]
        body = list(self._moto(environ, start_response))
        request.sent = sum(map(len, body)) * (request.kind == "GET")
        return [b"".join(body)[:-1]] if request.is_cut else body

    def put(self, key, data=b""):
        self.client.put_object(Bucket=self.name, Key=key, Body=data)

    def names(self):
        return [entry["Key"] for entry in self.client.list_objects_v2(Bucket=self.name).get("Contents", ())]

    def uploads(self):
        return self.client.list_multipart_uploads(Bucket=self.name).get("Uploads", [])

    def read(self, path, **options):
        """The column `n` of a table. The requests before it are forgotten."""
        self.requests.clear()
        return pbio.read_arrow(f"{self.root}/{path}", **self.options, **options)["n"].to_pylist()

    def count(self, kind):
        return sum(request.kind == kind for request in self.requests)

    @property
    def sent(self):
        return sum(request.sent for request in self.requests)

    @contextmanager
    def together(self, count, chosen):
        """Holds back chosen requests until so many are under way, and fails unless they ever were."""
        waiting, enough = [], threading.Event()

        def hold(request):
            if chosen(request):
                waiting.append(request)
                if len(waiting) >= count:
                    enough.set()
                elif not enough.wait(60):
                    return DENIED
            return None

        self.answer = hold
        yield
        self.answer = lambda request: None
        assert enough.is_set()


@contextmanager
def watching():
    logging.getLogger("werkzeug").setLevel(logging.ERROR)
    server = make_server("127.0.0.1", 0, watched := Watched(), threaded=True)
    threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
    watched.serve(f"http://127.0.0.1:{server.port}")
    try:
        yield watched
    finally:
        server.shutdown()
        server.server_close()


def file_of(*numbers):
    """The bytes of a file with the column `n`."""
    with pbio.open_writer(path := f"memory://made/{uuid.uuid4().hex}.ffs", {"Row": {"n": "int64"}}) as writer:
        writer.write(pa.table({"n": pa.array(numbers, pa.int64())}))
    with fsspec.open(path) as file:
        data = file.read()
    fsspec.filesystem("memory").rm_file(path)
    return data


def command(s3, *words):
    flags = [word for name, value in s3.options.items() for word in ("--storage", f"{name[8:]}={value}")]
    return CliRunner().invoke(app, [*words, *flags], catch_exceptions=False)
