apiVersion: v1
kind: ConfigMap
{{ include "waiter.metadata" (list . "waiter-scripts") }}
data:
  {{- range list "bootstrap-once.mjs" "create-secret.mjs" }}
  {{ . }}: |
    {{- $.Files.Get (printf "files/%s" .) | trim | nindent 4 }}
  {{- end }}
