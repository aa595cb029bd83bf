{{- if include "waiter.hasBackendConfig" . }}
{{- $config := include "waiter.config" . | fromYaml }}
{{- $stopSecs := div (add (get $config "shutdown-notice-ms") (get $config "shutdown-grace-ms")) 1000 }}
{{- /*
Without `healthCheck`, GKE copies the readiness probe, and Google refuses its time-out because that exceeds its period.
The path is /status, because the readiness probe already removes a router that is cut off.
*/}}
{{- $check := dict "type" "HTTP" "requestPath" "/status" "checkIntervalSec" 15 "timeoutSec" 15 "healthyThreshold" 1 "unhealthyThreshold" 2 }}
{{- $spec := dict "healthCheck" $check "timeoutSec" 3600 "connectionDraining" (dict "drainingTimeoutSec" (min $stopSecs 3600)) }}
{{- $spec = mergeOverwrite $spec (.Values.backendConfig.spec | default dict) }}
{{- if gt (int $spec.healthCheck.timeoutSec) (int $spec.healthCheck.checkIntervalSec) }}
{{- fail (printf "Google refuses a health check whose time-out (%v s) exceeds its interval (%v s). Set both timeoutSec and checkIntervalSec in backendConfig.spec.healthCheck." $spec.healthCheck.timeoutSec $spec.healthCheck.checkIntervalSec) }}
{{- end }}
apiVersion: cloud.google.com/v1
kind: BackendConfig
{{ include "waiter.metadata" (list . "waiter") }}
spec:
  {{- toYaml $spec | nindent 2 }}
{{- end }}
