"""Sleeps for the wait in the header x-work, in FastAPI's pool of threads. A health check has no wait, but needs a thread too."""
import json
import time

from fastapi import FastAPI, Header

app = FastAPI()


@app.get("/{path}")
def work(x_work: str = Header("{}")):
    time.sleep(json.loads(x_work).get("waitSeconds", 0))
    return "ok"
