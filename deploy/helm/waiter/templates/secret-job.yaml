{{- if not .Values.existingSecret }}
{{- $template := include "waiter.secretJobTemplate" . }}
# Creates the Secret `waiter` with random values, unless it exists. The other pods wait for it.
apiVersion: v1
kind: ServiceAccount
{{ include "waiter.metadata" (list . "waiter-create-secret") }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
{{ include "waiter.metadata" (list . "waiter-create-secret") }}
rules:
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
{{ include "waiter.metadata" (list . "waiter-create-secret") }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: waiter-create-secret }
subjects:
  - { kind: ServiceAccount, name: waiter-create-secret, namespace: {{ quote .Release.Namespace }} }
---
# The finished Job stays, so that the cluster matches the manifests. A Job cannot be changed, so each version has its own name.
apiVersion: batch/v1
kind: Job
{{ include "waiter.metadata" (list . (printf "waiter-create-secret-%s" (fromYaml $template | toJson | sha256sum | trunc 8))) }}
spec:
  template:
    {{- $template | nindent 4 }}
{{- end }}
