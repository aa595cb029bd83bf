{{- define "waiter.hookMetadata" -}}
{{ include "waiter.labels" . }}
annotations:
  helm.sh/hook: post-delete
  helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded,hook-failed
{{- end }}
{{- $selector := .Values.objectNamespaceSelector | default "" }}
{{- /* With `createNamespace`, the manifests are applied without Helm, which would run the Job at once. */}}
{{- if and (or .Values.objectNamespaces $selector) .Values.aggregateRoles (not .Values.createNamespace) }}
{{- $role := printf "%s:waiter-mark-objects" .Release.Namespace }}
# These objects exist only for a moment after `helm uninstall`. Without them, WaiterToken objects would stay Ready.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: waiter-mark-objects
  namespace: {{ quote .Release.Namespace }}
  {{- include "waiter.hookMetadata" . | nindent 2 }}
---
# Roles would make the hook fail if one of their namespaces had been deleted.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ quote $role }}
  {{- include "waiter.hookMetadata" . | nindent 2 }}
rules:
  - apiGroups: [waiter.internal]
    resources: [waitertokens]
    verbs: [list]
  - apiGroups: [waiter.internal]
    resources: [waitertokens/status]
    verbs: [patch]
  {{- if $selector }}
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [list]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ quote $role }}
  {{- include "waiter.hookMetadata" . | nindent 2 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ quote $role }} }
subjects:
  - { kind: ServiceAccount, name: waiter-mark-objects, namespace: {{ quote .Release.Namespace }} }
---
apiVersion: batch/v1
kind: Job
metadata:
  name: waiter-mark-objects
  namespace: {{ quote .Release.Namespace }}
  {{- include "waiter.hookMetadata" . | nindent 2 }}
    helm.sh/hook-weight: "1"
spec:
  backoffLimit: 2
  activeDeadlineSeconds: 240
  template:
    spec:
      serviceAccountName: waiter-mark-objects
      restartPolicy: Never
      {{- include "waiter.pod" (list . (omit .Values.control "affinity")) | nindent 6 }}
      containers:
        - {{ include "waiter.container" . | indent 10 | trim }}
          command:
            - node
            - --input-type=module
            - --eval
            - |
              {{- .Files.Get "files/mark-objects.mjs" | trim | nindent 14 }}
          args: {{ concat (list "/var/run/secrets/kubernetes.io/serviceaccount" $selector) .Values.objectNamespaces | toJson }}
          resources:
            requests: { cpu: 50m, memory: 64Mi }
            limits: { memory: 256Mi }
{{- end }}
