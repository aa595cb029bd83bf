# kubectl -n NAMESPACE apply -k deploy/kubernetes/object-namespace
# What Waiter needs in each namespace that access.yaml names, or that object-namespace-selector selects.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - resources.yaml
