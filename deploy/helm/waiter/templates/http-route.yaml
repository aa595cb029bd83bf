{{- if .Values.httpRoute.enabled }}
{{- /*
Envoy Gateway ends a request after 15 s, unless its route has another time-out. But time-outs are an optional part of the
Gateway API, and GKE's Gateway refuses a route that has any. So the default depends on the APIs of the cluster.
*/}}
{{- $apis := .Capabilities.APIVersions }}
{{- $isEnvoy := and ($apis.Has "gateway.envoyproxy.io/v1alpha1") (not ($apis.Has "networking.gke.io/v1/GCPBackendPolicy")) }}
{{- $timeouts := dict }}
{{- range $key, $value := .Values.httpRoute.timeouts | default (ternary (dict "request" "0s") dict $isEnvoy) }}
{{- if $value }}{{ $_ := set $timeouts $key $value }}{{ end }}
{{- end }}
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
      {{- with $timeouts }}
      timeouts: {{ toJson . }}
      {{- end }}
{{- end }}
