apiVersion: waiter.internal/v1alpha1
kind: WaiterToken
metadata:
  name: web
  namespace: default
spec:
  image: nginx:stable
  env: { PORT: "80" }
  health-check-url: /
  # Waiter finds how many requests a pod can take at once, up to this level.
  auto-tune: true
  concurrency-level: 250
  # Clients need no API key.
  authentication: disabled
