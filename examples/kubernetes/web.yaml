apiVersion: waiter.internal/v1alpha1
kind: WaiterToken
metadata:
  name: web
  namespace: default
spec:
  image: nginx:stable
  env: { PORT: "80" }
  health-check-url: /
  # Clients need no API key.
  authentication: disabled
