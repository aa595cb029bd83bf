# Generated from deploy/helm/waiter by `npm run gen:manifests`.
# Anyone may reach the HTTP ports. Only Waiter's own pods reach the ports between nodes.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: waiter
  namespace: "waiter"
  labels: { app.kubernetes.io/name: waiter }
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: waiter }
  policyTypes: [ Ingress ]
  ingress:
    - ports:
        - port: 9080
        - port: 9091
    - from:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: waiter }
---
# Only Waiter reaches instances. A direct connection would bypass its logins and concurrency limits.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: waiter-instances
  namespace: "waiter-services"
  labels: { app.kubernetes.io/name: waiter }
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/managed-by: waiter }
  policyTypes: [ Ingress ]
  ingress:
    - from:
        - namespaceSelector:
            matchLabels: { kubernetes.io/metadata.name: "waiter" }
          podSelector:
            matchLabels: { app.kubernetes.io/name: waiter }
