# The configuration of all pods (docs/reference/configuration.md). Applying a change restarts them one after the other.

# Names of the API. Any other host name is the name of a token.
hostname: [localhost, waiter.waiter, waiter.waiter.svc, waiter.waiter.svc.cluster.local]
host: 0.0.0.0
cluster-config:
  host: 0.0.0.0
# Routers scale by pods, not by processes.
workers: 1

# The keys are in the Secret `waiter`.
authenticator-config:
  kind: api-keys
entitlement-config:
  simple:
    administrators: [admin]

scheduler-config:
  kind: kubernetes
  kubernetes:
    namespace: waiter-services
    # Pods download the code of `waiter deploy` from the routers.
    release-url: http://waiter.waiter.svc

# After SIGTERM a pod still accepts connections, until kube-proxy and load balancers have removed it.
shutdown-notice-ms: 10000
# Then its requests may finish. terminationGracePeriodSeconds must be longer than both together.
shutdown-grace-ms: 90000
