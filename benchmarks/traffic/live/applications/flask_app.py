"""Sleeps for the wait in the header x-work. A health check has none."""
import json
import time

from flask import Flask, request

app = Flask(__name__)


@app.get("/<path>")
def work(path):
    time.sleep(json.loads(request.headers.get("x-work", "{}")).get("waitSeconds", 0))
    return "ok"
