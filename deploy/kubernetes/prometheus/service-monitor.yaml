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
