cmd: exec "$WAITER_NODE" server.js
links:
  API_URL: api---v1
