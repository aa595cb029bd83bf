{{- if .Values.httpRoute.enabled }}
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
{{ include "waiter.metadata" (list . "waiter") }}
  {{- with .Values.httpRoute.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  # The defaults are written out, because Argo CD would otherwise report them as a difference.
  parentRefs:
    {{- range .Values.httpRoute.parentRefs | default nil | required "An HTTPRoute needs a Gateway. Set httpRoute.parentRefs." }}
    {{- $parent := dict "group" "gateway.networking.k8s.io" "kind" "Gateway" }}
    {{- range $key, $value := . }}{{ $_ := set $parent $key $value }}{{ end }}
    - {{ toJson $parent }}
    {{- end }}
  hostnames:
    {{- include "waiter.hosts" . | nindent 4 }}
  rules:
    - matches:
        - path: { type: PathPrefix, value: / }
      backendRefs:
        - { group: "", kind: Service, name: waiter, port: 80, weight: 1 }
      {{- with .Values.httpRoute.timeouts }}
      timeouts: {{ toJson . }}
      {{- end }}
{{- end }}
