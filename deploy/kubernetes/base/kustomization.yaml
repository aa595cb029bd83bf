# Generated from deploy/helm/waiter by `npm run gen:manifests`.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - waitertokens.yaml
  - namespaces.yaml
  - rbac.yaml
  - scripts.yaml
  - secret-job.yaml
  - control.yaml
  - router.yaml
  - network-policies.yaml
# job-name.yaml explains this ConfigMap.
configurations:
  - job-name.yaml
configMapGenerator:
  - name: waiter-create-secret-8573ef9a
    namespace: waiter
    literals:
      - job-image=waiter
