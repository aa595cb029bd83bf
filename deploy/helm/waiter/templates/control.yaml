apiVersion: apps/v1
kind: StatefulSet
{{ include "waiter.metadata" (list . "waiter-control") }}
spec:
  serviceName: waiter-control
  replicas: 3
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
