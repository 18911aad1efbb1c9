"""As much of GCS as a read needs, on loopback: what the emulator lacks, such as zonal buckets and their gRPC."""

import json
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass, field

import grpc
from google.cloud import _storage_v2 as storage
from werkzeug import Request, Response
from werkzeug.serving import make_server


@dataclass
class StoredObject:
    data: bytes
    metadata: dict = field(default_factory=dict)
    """What the JSON API says besides, or instead of, the plain facts."""


class MockGcs:
    """The bucket `bucket`. It takes no writes, and notes the method of each request."""

    def __init__(self):
        self.objects, self.methods = {}, []
        self.url = self.grpc_url = ""

    def describe(self, name):
        stored = self.objects[name]
        plain = {"name": name, "size": str(len(stored.data)), "generation": "1", "metageneration": "1", "etag": "CAE="}
        return plain | {"updated": "2026-01-01T00:00:00.000Z"} | stored.metadata

    def list(self, prefix, delimiter):
        rests = [name.removeprefix(prefix) for name in sorted(self.objects) if name.startswith(prefix)]
        folders = {prefix + rest.partition("/")[0] + "/" for rest in rests if delimiter and "/" in rest}
        items = [self.describe(prefix + rest) for rest in rests if not (delimiter and "/" in rest)]
        return {"items": items, "prefixes": sorted(folders)}

    def answer(self, request):
        self.methods.append(request.method)
        name = request.path.partition("/b/bucket/o/")[2]
        if request.method != "GET":
            return Response(status=403)
        if not name:
            return Response(json.dumps(self.list(request.args.get("prefix", ""), request.args.get("delimiter"))))
        if name not in self.objects:
            return Response(status=404)
        said = self.describe(name)
        if request.args.get("alt") != "media":
            return Response(json.dumps(said))
        if said.get("storageClass") == "RAPID":
            return Response(status=400)
        headers = {"x-goog-generation": "1", "x-goog-metageneration": said["metageneration"]}
        headers |= {"Content-Encoding": said["contentEncoding"]} if "contentEncoding" in said else {}
        data = self.objects[name].data
        return Response(data, headers=headers).make_conditional(request, accept_ranges=True, complete_length=len(data))

    def read_stream(self, requests, _):
        data = self.objects[next(requests).read_object_spec.object_].data
        yield storage.BidiReadObjectResponse(metadata={"generation": 1, "size": len(data)})
        for request in requests:
            for asked in request.read_ranges:
                content = data[asked.read_offset :][: asked.read_length or None]
                part = {"checksummed_data": {"content": content}, "read_range": asked, "range_end": True}
                yield storage.BidiReadObjectResponse(object_data_ranges=[part])


@contextmanager
def serving():
    mock = MockGcs()
    web = make_server("127.0.0.1", 0, Request.application(mock.answer), threaded=True)
    threading.Thread(target=web.serve_forever, args=[0.01], daemon=True).start()
    read = grpc.stream_stream_rpc_method_handler(
        mock.read_stream, storage.BidiReadObjectRequest.deserialize, storage.BidiReadObjectResponse.serialize
    )
    handler = grpc.method_handlers_generic_handler("google.storage.v2.Storage", {"BidiReadObject": read})
    streams = grpc.server(ThreadPoolExecutor(64), [handler])
    mock.url = f"http://127.0.0.1:{web.server_port}"
    mock.grpc_url = f"http://127.0.0.1:{streams.add_insecure_port('127.0.0.1:0')}"
    streams.start()
    try:
        yield mock
    finally:
        streams.stop(0).wait()
        web.shutdown()
        web.server_close()
