"""The server of grpc-shop-backend.ts in Python: `python3 grpc_shop.py NAME READY_FILE`."""
import os
import sys
from concurrent.futures import ThreadPoolExecutor

import grpc

name, ready_file = sys.argv[1:]
is_broken = name == "bad"


def check(_request, _context):
    return bytes([8, 1 if os.path.exists(ready_file) else 2])


def work(request, context):
    global is_broken
    if not os.path.exists(ready_file):
        context.abort(grpc.StatusCode.UNAVAILABLE, "loading")
    # With this head, an error arrives in trailers. The server in Node sends it in the head.
    context.send_initial_metadata([("x-shop", name)])
    if is_broken:
        raise RuntimeError("a bug")
    if request == b"missing":
        context.abort(grpc.StatusCode.NOT_FOUND, "no such thing")
    if request == b"break":
        is_broken = True
    return f"{name} {os.getpid()}".encode()


def service(service_name, method, handle):
    return grpc.method_handlers_generic_handler(service_name, {method: grpc.unary_unary_rpc_method_handler(handle)})


server = grpc.server(
    ThreadPoolExecutor(4),
    [service("grpc.health.v1.Health", "Check", check), service("shop.Shop", "Work", work)],
)
server.add_insecure_port(f"{os.environ['HOST']}:{os.environ['PORT']}")
server.start()
server.wait_for_termination()
