{{- if gt (int .Values.router.minReplicas) (int .Values.router.maxReplicas) }}
{{- fail "router.minReplicas must not be above router.maxReplicas." }}
{{- end }}
apiVersion: apps/v1
kind: Deployment
{{ include "waiter.metadata" (list . "waiter-router") }}
spec:
  # The HorizontalPodAutoscaler sets the replicas.
  minReadySeconds: 5
  strategy:
    rollingUpdate: { maxUnavailable: 0, maxSurge: 25% }
  selector:
    matchLabels: { app.kubernetes.io/component: router }
  template:
    {{- include "waiter.nodeTemplate" (list . "router") | trim | nindent 4 }}
---
apiVersion: v1
kind: Service
{{ include "waiter.metadata" (list . "waiter") }}
  {{- $annotations := deepCopy (.Values.service.annotations | default dict) }}
  {{- if include "waiter.hasBackendConfig" . }}
  {{- $annotations = merge $annotations (dict "cloud.google.com/backend-config" (toJson (dict "default" "waiter"))) }}
  {{- end }}
  {{- with $annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  ipFamilyPolicy: PreferDualStack
  selector: { app.kubernetes.io/component: router }
  ports:
    - { name: http, port: 80, targetPort: http }
---
# The DNS names of tokens lead here, and internal services answer only here. Send no Ingress to this Service.
apiVersion: v1
kind: Service
{{ include "waiter.metadata" (list . "waiter-internal") }}
spec:
  ipFamilyPolicy: PreferDualStack
  selector: { app.kubernetes.io/component: router }
  ports:
    - { name: internal, port: 80, targetPort: 9091 }
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
{{ include "waiter.metadata" (list . "waiter-router") }}
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: waiter-router }
  minReplicas: {{ .Values.router.minReplicas }}
  maxReplicas: {{ .Values.router.maxReplicas }}
  metrics:
    # A router process can use one core.
    - type: Resource
      resource:
        name: cpu
        target: { type: AverageValue, averageValue: {{ .Values.router.targetCpu }} }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "waiter.metadata" (list . "waiter-router") }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/component: router }
