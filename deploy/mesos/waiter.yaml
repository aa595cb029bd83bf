# Copy this file to /etc/waiter/waiter.yaml on each agent that runs a node of Waiter.

# The name of the API. Any other host name is the name of a token.
hostname: [waiter.example.com]
host: 0.0.0.0
cluster-config:
  host: 0.0.0.0
# The apps reserve ports for one router process.
workers: 1

authenticator-config:
  kind: api-keys
  api-keys:
    keys:
      # Replace the digest with that of your key (docs/operations/security.md). No key has this one.
      - { user: admin, sha256: "0000000000000000000000000000000000000000000000000000000000000000" }
entitlement-config:
  simple:
    administrators: [admin]

# To run the services as apps of Marathon instead, see docs/operations/marathon.md.
scheduler-config:
  kind: mesos
  mesos:
    masters: [http://mesos.example.com:5050]
    # Agents download the code of `waiter deploy` from this URL of Waiter.
    release-url: https://waiter.example.com

# taskKillGracePeriodSeconds must be longer than both together.
shutdown-notice-ms: 10000
shutdown-grace-ms: 40000
