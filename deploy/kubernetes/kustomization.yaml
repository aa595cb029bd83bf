# kubectl apply -k deploy/kubernetes
# Your own changes belong here. docs/operations/kubernetes-kustomize.md explains them.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - base
images:
  - name: waiter
    # An image that you built from deploy/docker/Dockerfile.
    newName: localhost/waiter
    newTag: dev
configMapGenerator:
  - name: waiter-config
    namespace: waiter
    files:
      - waiter.yaml
  # The next two objects keep their names, so that a change restarts no pod.
  - name: waiter-access
    namespace: waiter
    files:
      - access.yaml
    options: { disableNameSuffixHash: true }
secretGenerator:
  - name: waiter-users
    namespace: waiter
    files:
      - users.yaml
    options: { disableNameSuffixHash: true }
# With the Prometheus Operator:
# components:
#   - prometheus-alerts
