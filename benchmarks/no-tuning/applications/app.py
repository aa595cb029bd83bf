"""A Flask application for gunicorn's blocking workers. Of scenario.json, it follows only the wait of a request."""
import json
import os
import time

from flask import Flask

with open("scenario.json") as file:
    scenario = json.load(file)
app = Flask(__name__)


@app.get("/status")
def status():
    return "ok"


@app.get("/work/<size>")
def work(size):
    time.sleep(scenario["application"]["waitSeconds"] * float(size))
    return "ok"


os.write(scenario["censusFd"], b"ready")
