# Add this to the configuration of every host behind the load balancer.
# The addresses of the load balancers. Waiter drops the x-forwarded- headers of all others.
trusted-proxies: [10.9.1.0/24]
# After SIGTERM, /ready and /status answer 503 for this long while requests are still served. The health checks must notice it in time.
shutdown-notice-ms: 20000
# Then running requests get this long.
shutdown-grace-ms: 30000
instance-request-properties:
  # Longer than the load balancer keeps idle connections. Otherwise Waiter may close one just when a request is sent.
  client-connection-idle-timeout-ms: 1300000
