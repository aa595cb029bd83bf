{{- $replicas := int (include "waiter.controlReplicas" .) }}
{{- if .Release.IsUpgrade }}
{{- $present := dig "spec" "replicas" 0 (lookup "apps/v1" "StatefulSet" .Release.Namespace "waiter-control") | int }}
{{- if and (eq $replicas 1) (gt $present 1) }}
{{- fail (printf "One of %d control nodes has no quorum. To shrink the installation, take a backup, delete the control pods and their volumes, and restore it (docs/operations/kubernetes-install.md)." $present) }}
{{- end }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
{{ include "waiter.metadata" (list . "waiter-control") }}
spec:
  serviceName: waiter-control
  replicas: {{ $replicas }}
  # After an outage no pod gets ready without a quorum, so they must start together.
  podManagementPolicy: Parallel
  # Cluster DNS may return the old address of a restarted pod for 30 s. The next pod must not stop before then.
  minReadySeconds: {{ .Values.control.minReadySeconds }}
  selector:
    matchLabels: { app.kubernetes.io/component: control }
  template:
    {{- include "waiter.nodeTemplate" (list . "control") | trim | nindent 4 }}
  volumeClaimTemplates:
    - metadata:
        name: data
        {{ include "waiter.labels" . }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.control.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: { storage: {{ .Values.control.storage.size }} }
---
apiVersion: v1
kind: Service
{{ include "waiter.metadata" (list . "waiter-control") }}
spec:
  clusterIP: None
  # Control nodes must find each other to get ready.
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/component: control }
  ports:
    - { name: http, port: 9091 }
    - { name: grpc, port: 9190 }
    - { name: raft, port: 9191 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "waiter.metadata" (list . "waiter-control") }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/component: control }
---
# Control pods record in an annotation here that the cluster exists, so that a pod with a lost volume starts no second one.
apiVersion: v1
kind: ConfigMap
{{ include "waiter.metadata" (list . "waiter-bootstrap") }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
{{ include "waiter.metadata" (list . "waiter-bootstrap") }}
rules:
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [waiter-bootstrap]
    verbs: [get, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
{{ include "waiter.metadata" (list . "waiter-bootstrap") }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: waiter-bootstrap }
subjects:
  - { kind: ServiceAccount, name: waiter-control, namespace: {{ quote .Release.Namespace }} }
