{{- /* The argument is a list of the root context, the name of the Ingress and its Service, the hosts and the annotations. */}}
{{- define "waiter.ingress" -}}
{{- $ingress := (first .).Values.ingress }}
{{- $name := index . 1 -}}
apiVersion: networking.k8s.io/v1
kind: Ingress
{{ include "waiter.metadata" . }}
  {{- with index . 3 }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  {{- with $ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- with $ingress.tls }}
  tls: {{ toJson . }}
  {{- end }}
  rules:
    {{- range index . 2 }}
    - host: {{ quote . }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service: { name: {{ $name }}, port: { name: http } }
    {{- end }}
{{- end }}

{{- if .Values.ingress.enabled }}
{{ include "waiter.ingress" (list . "waiter" (include "waiter.hosts" . | fromYamlArray) .Values.ingress.annotations) }}
{{- $grpc := .Values.ingress.grpc | default dict }}
{{- if $grpc.hosts }}
{{- $annotations := mergeOverwrite dict (.Values.ingress.annotations | default dict) ($grpc.annotations | default dict) }}
---
# A controller chooses the protocol for a whole Ingress or Service. gRPC needs HTTP/2, and WebSockets need HTTP/1.1.
{{ include "waiter.ingress" (list . "waiter-grpc" $grpc.hosts $annotations) }}
---
apiVersion: v1
kind: Service
{{ include "waiter.metadata" (list . "waiter-grpc") }}
  {{- with $grpc.serviceAnnotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  ipFamilyPolicy: PreferDualStack
  selector: { app.kubernetes.io/component: router }
  ports:
    - { name: http, port: 80, targetPort: http }
{{- end }}
{{- end }}
