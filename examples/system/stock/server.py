import os
from concurrent.futures import ThreadPoolExecutor

import grpc


def count(item, _context):
    return b"12 " + item


methods = {"Count": grpc.unary_unary_rpc_method_handler(count)}
server = grpc.server(ThreadPoolExecutor(4), [grpc.method_handlers_generic_handler("shop.Stock", methods)])
server.add_insecure_port(f"{os.environ['HOST']}:{os.environ['PORT']}")
server.start()
server.wait_for_termination()
