# Generated from deploy/helm/waiter by `npm run gen:manifests`.
apiVersion: v1
kind: Namespace
metadata:
  name: "waiter"
  labels:
    app.kubernetes.io/name: waiter
    pod-security.kubernetes.io/enforce: restricted
---
# Services run apart from Waiter, so that their pods cannot mount its Secret or use its service account.
apiVersion: v1
kind: Namespace
metadata:
  name: "waiter-services"
  labels:
    app.kubernetes.io/name: waiter
    pod-security.kubernetes.io/enforce: baseline
