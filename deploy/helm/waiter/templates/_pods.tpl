{{/* What all pods have in common. The argument is a list of the root context and the values `control` or `router`. */}}
{{- define "waiter.pod" -}}
enableServiceLinks: false
# The pod meets the Pod Security Standard `restricted`.
securityContext:
  runAsNonRoot: true
  {{- if not (first .).Values.assignedIds }}
  fsGroup: 65532
  {{- end }}
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
{{- range $key, $value := merge (pick (last .) "nodeSelector" "tolerations" "affinity" "priorityClassName") (pick (first .).Values "imagePullSecrets") }}
{{- with $value }}
{{ dict $key . | toYaml }}
{{- end }}
{{- end }}
{{- end }}

{{- define "waiter.container" -}}
name: waiter
image: {{ include "waiter.image" . | quote }}
{{- with .Values.image.pullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end }}

{{/* The pod template of a node. The argument is a list of the root context and the word `control` or `router`. */}}
{{- define "waiter.nodeTemplate" -}}
{{- $root := first . }}
{{- $component := last . }}
{{- $own := get $root.Values $component }}
{{- $isControl := eq $component "control" }}
{{- $text := include "waiter.config" $root }}
{{- $config := fromYaml $text }}
{{- $noticeMs := max (get $config "shutdown-notice-ms") (dig "scheduler-config" "hosts" "move-timeout-ms" 30000 $config) }}
{{- /* A spread constraint for zones would turn off the one for nodes wherever nodes have no zone. An affinity does not. */}}
{{- $affinity := deepCopy ($own.affinity | default dict) }}
{{- if not (or $own.topologySpreadConstraints (hasKey $affinity "podAntiAffinity")) }}
{{- $term := dict "topologyKey" "topology.kubernetes.io/zone" "labelSelector" (dict "matchLabels" (dict "app.kubernetes.io/component" $component)) }}
{{- $_ := set $affinity "podAntiAffinity" (dict "preferredDuringSchedulingIgnoredDuringExecution" (list (dict "weight" 100 "podAffinityTerm" $term))) }}
{{- end }}
metadata:
  labels: { app.kubernetes.io/name: waiter, app.kubernetes.io/component: {{ $component }} }
  annotations:
    {{- merge (dict "checksum/config" (toJson $config | sha256sum)) $own.podAnnotations | toYaml | nindent 4 }}
spec:
  {{- if $isControl }}
  serviceAccountName: waiter-control
  {{- else }}
  automountServiceAccountToken: false
  {{- end }}
  {{- include "waiter.pod" (list $root (merge (dict "affinity" $affinity) (omit $own "affinity"))) | nindent 2 }}
  terminationGracePeriodSeconds: {{ div (add $noticeMs (get $config "shutdown-grace-ms") 10000) 1000 }}
  topologySpreadConstraints:
    {{- with $own.topologySpreadConstraints }}
    {{- toYaml . | nindent 4 }}
    {{- else }}
    - topologyKey: kubernetes.io/hostname
      maxSkew: 1
      whenUnsatisfiable: ScheduleAnyway
      labelSelector:
        matchLabels: { app.kubernetes.io/component: {{ $component }} }
      {{- if not $isControl }}
      # A rollout must not count the routers that it replaces.
      matchLabelKeys: [pod-template-hash]
      {{- end }}
    {{- end }}
  {{- if and $isControl $own.bootstrap }}
  initContainers:
    - {{ include "waiter.container" $root | replace "name: waiter\n" "name: bootstrap-once\n" | indent 6 | trim }}
      command: [node, /etc/waiter/scripts/bootstrap-once.mjs, /var/run/secrets/kubernetes.io/serviceaccount, /var/lib/waiter, $(POD_NAME)]
      env:
        - name: POD_NAME
          valueFrom: { fieldRef: { fieldPath: metadata.name } }
      resources:
        {{- toYaml $own.resources | nindent 8 }}
      volumeMounts:
        - { name: data, mountPath: /var/lib/waiter }
        - { name: scripts, mountPath: /etc/waiter/scripts, readOnly: true }
  {{- end }}
  containers:
    - {{ include "waiter.container" $root | indent 6 | trim }}
      args:
        - up
        {{- if $isControl }}
        {{- if $own.bootstrap }}
        - --bootstrap=waiter-control-0
        - --bootstrap-if=/var/lib/waiter/may-bootstrap
        {{- end }}
        - --roles=control
        - --advertise=$(POD_NAME).$(CONTROL_DOMAIN)
        {{- else }}
        - --roles=router
        - --advertise=$(POD_IP)
        {{- end }}
        # The kubelet restarts the container.
        - --no-launcher
        - --name=$(POD_NAME)
        {{- range until (int (include "waiter.controlReplicas" $root)) }}
        - --join=waiter-control-{{ . }}.$(CONTROL_DOMAIN):9190
        {{- end }}
        - --config=/etc/waiter/config/waiter.yaml
        - --data-dir=/var/lib/waiter
        - --json
      env:
        - name: POD_NAME
          valueFrom: { fieldRef: { fieldPath: metadata.name } }
        - name: POD_NAMESPACE
          valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
        - name: POD_IP
          valueFrom: { fieldRef: { fieldPath: status.podIP } }
        - name: CONTROL_DOMAIN
          value: waiter-control.$(POD_NAMESPACE).svc
        - name: WAITER_PASSWORD_STORE_CONFIG__CONFIGURED__PASSWORDS_FILE
          value: /etc/waiter/secret/passwords
        - name: WAITER_AUTHENTICATOR_CONFIG__API_KEYS__KEYS_FILE
          value: /etc/waiter/secret/api-keys
        {{- if $isControl }}
        # A control pod is not behind the Service `waiter`, so it need not wait until it is removed from it.
        - name: WAITER_SHUTDOWN_NOTICE_MS
          value: "0"
        {{- else }}
        - name: WAITER_PUBLIC_PORT
          value: "9080"
        {{- end }}
        - name: WAITER_SCHEDULER_CONFIG__KUBERNETES__DNS_SERVICE
          value: waiter-internal
        {{- if and $isControl $root.Values.objectNamespaceSelector }}
        - name: WAITER_SCHEDULER_CONFIG__KUBERNETES__OBJECT_NAMESPACE_SELECTOR
          value: {{ quote $root.Values.objectNamespaceSelector }}
        {{- end }}
        {{- if and $isControl $root.Values.objectAutoTune }}
        - name: WAITER_SCHEDULER_CONFIG__KUBERNETES__OBJECT_AUTO_TUNE
          value: "true"
        {{- end }}
        {{- if and $isControl $root.Values.assignedIds }}
        - name: WAITER_SCHEDULER_CONFIG__KUBERNETES__ASSIGNED_IDS
          value: "true"
        {{- end }}
        {{- with $root.Values.extraEnv }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      ports:
        {{- if $isControl }}
        - { name: http, containerPort: 9091 }
        {{- else }}
        - { name: http, containerPort: 9080 }
        - { name: internal, containerPort: 9091 }
        {{- end }}
      resources:
        {{- toYaml $own.resources | nindent 8 }}
      {{- if not $isControl }}
      # A router listens once it has read the store. A restart makes it ask for the control nodes' addresses again.
      startupProbe:
        tcpSocket: { port: http }
        periodSeconds: 2
        failureThreshold: 90
      {{- end }}
      # There is no liveness probe: a failed process ends its container, and a restart cures neither overload nor a lost quorum.
      readinessProbe:
        httpGet: { port: http, path: {{ ternary "/status" "/ready?unless-all=true" $isControl | quote }} }
        {{- $probe := $own.readinessProbe | default dict }}
        periodSeconds: {{ $probe.periodSeconds | default 5 }}
        {{- if $isControl }}
        timeoutSeconds: 17
        {{- else }}
        # A frozen router leaves the Service within 18 s. Removing a slow one would overload the others, so one probe
        # gets all of that time. A terminating pod is removed without this probe.
        timeoutSeconds: {{ $probe.timeoutSeconds | default 13 }}
        failureThreshold: {{ $probe.failureThreshold | default 1 }}
        {{- end }}
      volumeMounts:
        - { name: data, mountPath: /var/lib/waiter }
        - { name: config, mountPath: /etc/waiter/config, readOnly: true }
        - { name: secret, mountPath: /etc/waiter/secret, readOnly: true }
        - { name: users, mountPath: /etc/waiter/users, readOnly: true }
        - { name: access, mountPath: /etc/waiter/access, readOnly: true }
        {{- with $root.Values.extraVolumeMounts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumes:
    {{- if not $isControl }}
    # Room for the request log, and for a backup that is being restored.
    - name: data
      {{- $own.volume | default (dict "emptyDir" (dict "sizeLimit" "5Gi")) | toYaml | nindent 6 }}
    {{- end }}
    {{- if and $isControl $own.bootstrap }}
    - name: scripts
      configMap: { name: waiter-scripts }
    {{- end }}
    - name: config
      configMap: { name: waiter-config }
    - name: secret
      secret:
        secretName: {{ $root.Values.existingSecret | default "waiter" | quote }}
        items:
          - { key: passwords, path: passwords }
          - { key: api-keys, path: api-keys }
    # A kustomization may leave out `waiter-users` and `waiter-access`.
    - name: users
      secret: { secretName: waiter-users, optional: true }
    - name: access
      configMap: { name: waiter-access, optional: true }
    {{- with $root.Values.extraVolumes }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}

{{- define "waiter.secretJobTemplate" -}}
metadata:
  {{ include "waiter.labels" . }}
spec:
  serviceAccountName: waiter-create-secret
  restartPolicy: OnFailure
  {{- include "waiter.pod" (list . (omit .Values.control "affinity")) | nindent 2 }}
  containers:
    - {{ include "waiter.container" . | indent 6 | trim }}
      command: [node, /etc/waiter/scripts/create-secret.mjs, /var/run/secrets/kubernetes.io/serviceaccount]
      resources:
        requests: { cpu: 50m, memory: 64Mi }
        limits: { memory: 128Mi }
      volumeMounts:
        - { name: scripts, mountPath: /etc/waiter/scripts, readOnly: true }
  volumes:
    - name: scripts
      configMap: { name: waiter-scripts }
{{- end }}
