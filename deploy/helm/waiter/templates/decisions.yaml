{{- /* A router's pod has no past from which it could tell that an upgrade needs a decision, so the chart asks. */ -}}
{{- $login := get (include "waiter.config" . | fromYaml) "authenticator-config" }}
{{- /* Charts before 0.7.0 lack this ConfigMap. */}}
{{- $isFromEarlier := and .Release.IsUpgrade (not (lookup "v1" "ConfigMap" .Release.Namespace "waiter-bootstrap")) }}
{{- if and .Values.serviceMonitor.enabled (not .Values.serviceMonitor.apiKeySecret) (ne $login.kind "one-user") (not (get $login "public-metrics")) }}
{{- fail "Prometheus needs a login to read /metrics. Add a user for it, put that user's API key into the entry `key` of a Secret, and set serviceMonitor.apiKeySecret to the Secret's name. Or let everybody read the metrics: --set config.authenticator-config.public-metrics=true" }}
{{- end }}
{{- $hasDomains := and $isFromEarlier (or (eq $login.kind "trusted-header") (hasKey $login "jwt")) }}
{{- range .Values.users }}
{{- $hasDomains = or $hasDomains (regexMatch "[@/]" .name) }}
{{- end }}
{{- if and $hasDomains (not (get $login "trusted-domain")) }}
{{- fail "Waiter must know the domain of your users, because ada@example.com and ada@other.example are two people: --set config.authenticator-config.trusted-domain=YOUR-DOMAIN. If names have no domain, or all should keep it, set the value none." }}
{{- end }}
{{- $domain := get $login "trusted-domain" }}
{{- if and $isFromEarlier (hasKey $login "jwt") (ne $domain "none") (not (dig "jwt" "subject-regex" "" $login)) }}
{{- fail (printf "By default, only the users of %s may log in at the identity provider, and the chart cannot see whether you have others. Say who may: add \"subject-regex: ([a-zA-Z0-9._+'-]+)@(%s)\" under config.authenticator-config.jwt, with |THEIR-DOMAIN before the last parenthesis for each domain of guests." $domain (replace "." "[.]" $domain)) }}
{{- end }}
{{- $server := get (include "waiter.config" . | fromYaml) "server-options" | default dict }}
{{- if and .Values.serviceMonitor.enabled (hasKey $server "ssl-port") (ne $login.kind "one-user") (not (get $login "public-metrics")) (not (get $server "allow-plain-logins")) }}
{{- fail "Routers that serve HTTPS refuse keys over plain HTTP, and the ServiceMonitor would send its key that way. Let everybody read the metrics: --set config.authenticator-config.public-metrics=true. Or, if the network is encrypted: --set config.server-options.allow-plain-logins=true" }}
{{- end }}
