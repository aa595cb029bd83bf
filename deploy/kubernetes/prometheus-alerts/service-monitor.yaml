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
      authorization:
        credentials: { name: "waiter-scraper", key: key }
      relabelings:
        # The alerts and dashboards need one job for routers and control nodes.
        - { action: replace, sourceLabels: [ __meta_kubernetes_namespace ], targetLabel: job }
        # The Operator's label of this name would rename Waiter's to exported_service.
        - { action: labeldrop, regex: service }
