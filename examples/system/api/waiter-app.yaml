cmd: exec /usr/bin/python3 server.py
internal: true
links:
  STOCK_URL: stock
