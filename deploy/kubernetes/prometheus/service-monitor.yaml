# This file is not generated. Queries depend on the labels that the Operator gives these targets, so it has no relabelings.
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: waiter
  namespace: waiter
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: waiter
  endpoints:
    - port: http
      path: /metrics
      params:
        format: [prometheus]
      authorization:
        credentials: { name: waiter-scraper, key: key }
