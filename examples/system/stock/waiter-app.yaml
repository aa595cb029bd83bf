cmd: exec /usr/bin/python3 server.py
internal: true
backend-proto: h2c
