# After a change: systemctl reload waiter
# All keys: /opt/waiter/current/waiter/docs/reference/configuration.md
host: 0.0.0.0 # '::' for IPv6 as well
port: 80
shutdown-grace-ms: 30000

server-options:
  ssl-port: 443
  acme-webroot: /var/lib/waiter-acme
  certificates:
    - { cert: /etc/waiter/tls/site.pem, key: /etc/waiter/tls/site.pem }

authenticator-config:
  kind: api-keys
  public-metrics: false
  api-keys:
    keys:
      # The key itself is in admin.json. Backups use it.
      - user: waiter
        sha256: "SHA256_OF_THE_KEY"

entitlement-config:
  simple:
    administrators: [waiter]
