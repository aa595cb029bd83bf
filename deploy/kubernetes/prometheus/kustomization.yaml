# Optional, because a ServiceMonitor cannot be applied without the Prometheus Operator.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - service-monitor.yaml
# Prometheus logs in with an API key. Add its digest to users.yaml, and save the key, without a line break, in this file.
secretGenerator:
  - name: waiter-scraper
    namespace: waiter
    files:
      - key=api-key-of-prometheus
    options: { disableNameSuffixHash: true }
