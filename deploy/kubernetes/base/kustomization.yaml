apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - namespaces.yaml
  - rbac.yaml
  - secret-job.yaml
  - control.yaml
  - router.yaml
  - network-policies.yaml
labels:
  - pairs:
      app.kubernetes.io/name: waiter
    includeTemplates: true
patches:
  - path: node-patch.yaml
    target:
      kind: StatefulSet|Deployment
  - path: security-patch.yaml
    target:
      kind: StatefulSet|Deployment|Job
configMapGenerator:
  - name: waiter-create-secret
    namespace: waiter
    files:
      - create-secret.mjs
  - name: waiter-check-ready
    namespace: waiter
    files:
      - check-ready.mjs
