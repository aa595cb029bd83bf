apiVersion: v1
kind: ConfigMap
{{ include "waiter.metadata" (list . "waiter-config") }}
data:
  waiter.yaml: |
    {{- include "waiter.config" . | nindent 4 }}
---
# Running pods read this file and the next one again when they change.
apiVersion: v1
kind: ConfigMap
{{ include "waiter.metadata" (list . "waiter-access") }}
data:
  access.yaml: |
    {{- dict "access" .Values.access "object-namespaces" .Values.objectNamespaces | toYaml | nindent 4 }}
---
{{- $keys := list }}
{{- range .Values.users }}
{{- $keys = append $keys (dict "user" .name "sha256" .sha256) }}
{{- end }}
apiVersion: v1
kind: Secret
{{ include "waiter.metadata" (list . "waiter-users") }}
data:
  users.yaml: {{ toYaml $keys | b64enc }}
