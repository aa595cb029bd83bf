import os
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import urlsplit

import grpc

VERSION = "1"
channel = grpc.insecure_channel(urlsplit(os.environ["STOCK_URL"]).netloc)
count = channel.unary_unary("/shop.Stock/Count")


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        if not self.path.startswith("/stock/"):
            return self.send_error(404)
        stock = count(self.path.removeprefix("/stock/").encode()).decode()
        self.send_response(200)
        self.end_headers()
        self.wfile.write(f"API {VERSION} tells {self.headers['x-waiter-caller']}: {stock}\n".encode())


ThreadingHTTPServer((os.environ["HOST"], int(os.environ["PORT"])), Handler).serve_forever()
