{{- if .Values.httpRoute.enabled }}
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
{{ include "waiter.metadata" (list . "waiter") }}
  {{- with .Values.httpRoute.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  parentRefs: {{ .Values.httpRoute.parentRefs | default nil | required "An HTTPRoute needs a Gateway. Set httpRoute.parentRefs." | toJson }}
  hostnames:
    {{- include "waiter.hosts" . | nindent 4 }}
  rules:
    # The defaults are written out, because Argo CD would otherwise report them as a difference.
    - matches:
        - path: { type: PathPrefix, value: / }
      backendRefs:
        - { group: "", kind: Service, name: waiter, port: 80, weight: 1 }
      {{- with .Values.httpRoute.timeouts }}
      timeouts: {{ toJson . }}
      {{- end }}
{{- end }}
