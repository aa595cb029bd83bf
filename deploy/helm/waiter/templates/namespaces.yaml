{{- if .Values.createNamespace }}
apiVersion: v1
kind: Namespace
metadata:
  name: {{ quote .Release.Namespace }}
  labels:
    app.kubernetes.io/name: waiter
    pod-security.kubernetes.io/enforce: restricted
  annotations:
    helm.sh/resource-policy: keep
{{- end }}
{{- if .Values.services.createNamespace }}
---
# Services run apart from Waiter, so that their pods cannot mount its Secret or use its service account.
apiVersion: v1
kind: Namespace
metadata:
  name: {{ include "waiter.servicesNamespace" . | quote }}
  labels:
    app.kubernetes.io/name: waiter
    pod-security.kubernetes.io/enforce: {{ .Values.services.podSecurity }}
  annotations:
    helm.sh/resource-policy: keep
{{- end }}
{{- if and .Values.services.createNamespace .Values.dnsNames }}
---
# The DNS names of tokens from the API. Run no pods here, because they would look up other hosts among these names.
apiVersion: v1
kind: Namespace
metadata:
  name: {{ include "waiter.dnsNamespace" . | quote }}
  {{ include "waiter.labels" . }}
  annotations:
    helm.sh/resource-policy: keep
{{- end }}
