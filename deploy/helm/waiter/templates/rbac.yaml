{{- $namespaces := include "waiter.namespaces" . | fromJson }}
# Control nodes manage the pods of services. Routers have no access to the Kubernetes API.
apiVersion: v1
kind: ServiceAccount
{{ include "waiter.metadata" (list . "waiter-control") }}
{{- range $namespace := $namespaces.names }}
{{- $isDefault := eq $namespace (first $namespaces.names) }}
{{- $hasObjects := has $namespace $.Values.objectNamespaces }}
{{- $hasApiTokens := or $isDefault $namespaces.patterns (has $namespace $namespaces.ofUsers) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: waiter-control
  namespace: {{ quote $namespace }}
  {{ include "waiter.labels" $ }}
rules:
  - apiGroups: [apps]
    resources: [replicasets]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [""]
    resources: [secrets] # for `waiter secrets` and the keys of links; Waiter never reads a Secret
    verbs: [create, update, delete]
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch, create, patch, delete] # get and create are for tasks and builds
  - apiGroups: [""]
    resources: [pods/log]
    verbs: [get]
  - apiGroups: [""]
    resources: [persistentvolumeclaims] # for data directories; only `waiter data remove` deletes one
    verbs: [get, create{{ if $hasApiTokens }}, list, delete{{ end }}]
  - apiGroups: [""]
    resources: [events]
    verbs: [list{{ if $hasObjects }}, create{{ end }}]
  - apiGroups: [""]
    resources: [pods/resize] # for standby
    verbs: [patch]
  - apiGroups: [""]
    resources: [limitranges] # for standby
    verbs: [list]
  - apiGroups: [metrics.k8s.io]
    resources: [pods] # for memory and CPU in the statistics
    verbs: [list]
  {{- if and $.Values.dnsNames $hasObjects }}
  - apiGroups: [""]
    resources: [services] # for the DNS names of objects
    verbs: [list, watch, create, patch, delete]
  {{- end }}
  {{- if $isDefault }}
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, create, update]
  {{- end }}
  {{- if $hasObjects }}
  - apiGroups: [waiter.internal]
    resources: [waitertokens]
    verbs: [list, watch]
  - apiGroups: [waiter.internal]
    resources: [waitertokens/status]
    verbs: [patch]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: waiter-control
  namespace: {{ quote $namespace }}
  {{ include "waiter.labels" $ }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: waiter-control }
subjects:
  - { kind: ServiceAccount, name: waiter-control, namespace: {{ quote $.Release.Namespace }} }
{{- end }}
{{- if .Values.dnsNames }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: waiter-dns-names
  namespace: {{ include "waiter.dnsNamespace" . | quote }}
  {{ include "waiter.labels" . }}
rules:
  - apiGroups: [""]
    resources: [services]
    verbs: [list, watch, create, patch, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: waiter-dns-names
  namespace: {{ include "waiter.dnsNamespace" . | quote }}
  {{ include "waiter.labels" . }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: waiter-dns-names }
subjects:
  - { kind: ServiceAccount, name: waiter-control, namespace: {{ quote .Release.Namespace }} }
{{- end }}
{{- if $namespaces.patterns }}
---
# An access rule has a pattern for namespaces, so Waiter watches the whole cluster.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ .Release.Namespace }}:waiter-control
  {{ include "waiter.labels" . }}
rules:
  - apiGroups: [apps]
    resources: [replicasets]
    verbs: [list, watch]
  - apiGroups: [""]
    resources: [pods]
    verbs: [list, watch]
  - apiGroups: [""]
    resources: [persistentvolumeclaims] # to find data directories after a loss of the store
    verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ .Release.Namespace }}:waiter-control
  {{ include "waiter.labels" . }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "{{ .Release.Namespace }}:waiter-control" }
subjects:
  - { kind: ServiceAccount, name: waiter-control, namespace: {{ quote .Release.Namespace }} }
{{- end }}
{{- if .Values.objectNamespaceSelector }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ .Release.Namespace }}:waiter-namespaces
  {{ include "waiter.labels" . }}
rules:
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ .Release.Namespace }}:waiter-namespaces
  {{ include "waiter.labels" . }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "{{ .Release.Namespace }}:waiter-namespaces" }
subjects:
  - { kind: ServiceAccount, name: waiter-control, namespace: {{ quote .Release.Namespace }} }
{{- end }}
{{- if .Values.aggregateRoles }}
---
# Whoever may create pods in a namespace may also write its WaiterToken objects. Kubernetes adds this role to `edit` and
# `admin`, and the next one to `view` too. Neither grants Waiter anything.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ .Release.Namespace }}:waitertokens-edit
  labels:
    app.kubernetes.io/name: waiter
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
rules:
  - apiGroups: [waiter.internal]
    resources: [waitertokens]
    verbs: [create, update, patch, delete, deletecollection]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ .Release.Namespace }}:waitertokens-view
  labels:
    app.kubernetes.io/name: waiter
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
  - apiGroups: [waiter.internal]
    resources: [waitertokens]
    verbs: [get, list, watch]
{{- end }}
