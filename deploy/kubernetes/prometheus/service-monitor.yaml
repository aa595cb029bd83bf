# Generated from deploy/helm/waiter by `npm run gen:manifests`.
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: waiter
  namespace: "waiter"
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: waiter
  endpoints:
    - port: http
      path: /metrics
      params:
        format: [ prometheus ]
