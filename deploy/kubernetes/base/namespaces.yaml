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
---
# The DNS names of tokens from the API. Run no pods here, because they would look up other hosts among these names.
apiVersion: v1
kind: Namespace
metadata:
  name: "waiter-tokens"
  labels: { app.kubernetes.io/name: waiter }
