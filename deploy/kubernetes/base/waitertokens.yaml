# Generated from the code by `npm run gen:docs`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: waitertokens.waiter.internal
spec:
  group: waiter.internal
  scope: Namespaced
  names:
    kind: WaiterToken
    plural: waitertokens
    singular: waitertoken
    shortNames:
      - wt
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - name: URL
          type: string
          jsonPath: .status.url
        - name: Serving
          type: string
          jsonPath: .status.servingVersion
        - name: Instances
          type: integer
          jsonPath: .status.instances
        - name: Ready
          type: string
          jsonPath: .status.conditions[?(@.type=="Ready")].status
        - name: Reason
          type: string
          jsonPath: .status.conditions[?(@.type=="Ready")].reason
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
        - name: Message
          type: string
          jsonPath: .status.conditions[?(@.type=="Ready")].message
          priority: 1
      schema:
        openAPIV3Schema:
          description: An HTTP service that Waiter runs while it has requests. Its token is named NAME.NAMESPACE.
          type: object
          required:
            - spec
          properties:
            apiVersion:
              type: string
            kind:
              type: string
            metadata:
              type: object
              properties:
                name:
                  type: string
                  pattern: ^[a-z]([a-z0-9-]{0,61}[a-z0-9])?$
            spec:
              description: The keys of the token, and its tags.
              type: object
              required:
                - image
              properties:
                affinity:
                  description: "cookie or header:NAME: the requests of one session go to one instance."
                  type: string
                always-on:
                  description: "The service starts without a request, and never stops. Default: true if min-instances is at least 1."
                  type: boolean
                authentication:
                  description: "disabled lets everybody use the service without a login. Then permitted-user must be *. Default: standard."
                  type: string
                  maxLength: 256
                auto-tune:
                  description: "Waiter finds how many requests a pod can take at once. Default: true with the scaling policy adaptive."
                  type: boolean
                backend-proto:
                  description: "What instances speak: http, https, or HTTP/2 with TLS (h2) or without (h2c). Default: http."
                  type: string
                  enum:
                    - http
                    - https
                    - h2
                    - h2c
                busy-check:
                  description: A path, or {path, max-secs}. An idle instance stops only when it answers 2xx there, or after 3600 s.
                  x-kubernetes-preserve-unknown-fields: true
                cmd:
                  description: The shell command that starts the server. It listens on $PORT. With image it may be absent.
                  type: string
                  maxLength: 16384
                concurrency-level:
                  description: "How many requests a pod gets at a time, at most. Default: 250 with auto-tune, else 80."
                  type: integer
                  minimum: 1
                  maximum: 10000
                config-maps:
                  description: ConfigMaps that pods get as variables or files.
                  type: array
                  items:
                    type: object
                    required:
                      - name
                    properties:
                      name:
                        type: string
                        description: Its name in this namespace. Without key and path, each key becomes a variable.
                      key:
                        type: string
                        description: The only key to use. It becomes the variable in env, or the file at path.
                      env:
                        type: string
                        description: The name of the variable that gets the value of key.
                      path:
                        type: string
                        description: The directory in which each key becomes a file. With key, the path of its file.
                cors-rules:
                  description: Which origins may call which paths with which methods.
                  type: array
                  items:
                    type: object
                    required:
                      - origin-regex
                    properties:
                      origin-regex:
                        type: string
                      target-path-regex:
                        type: string
                      methods:
                        type: array
                        items:
                          type: string
                      credentials:
                        type: boolean
                cpus:
                  description: "Processors that each pod requests. Default: 0.1."
                  type: number
                data-directory:
                  description: The pod gets a persistent volume in $WAITER_DATA, which outlives the object. It implies single-instance.
                  type: boolean
                end-old-assets:
                  description: The versions whose scripts and styles open pages no longer get, or all.
                  type: array
                  items:
                    type: string
                env:
                  description: Environment variables, as a map of names to strings. PORT also tells Waiter where the image listens.
                  type: object
                  additionalProperties:
                    type: string
                expired-instance-restart-rate:
                  description: "Which share of the instances may be replaced at once when they are too old. Default: 0.1."
                  type: number
                fallback-period-secs:
                  description: "For so long after a change, the previous version may answer while the new one starts. 0: never. Default: 300."
                  type: integer
                  minimum: 0
                  maximum: 86400
                fixed-directory:
                  description: Every release runs in one directory, in which kept paths are no links.
                  type: boolean
                forward-authorization:
                  description: "false: the service gets Waiter's credentials instead of the client's. The default is usually true."
                  type: boolean
                gpus:
                  description: GPUs (nvidia.com/gpu) that each pod gets. On Mesos, the resource gpus of each task.
                  type: integer
                grace-period-secs:
                  description: "How long an instance may take to start. 0: as long as it takes. Default: 30."
                  type: integer
                  minimum: 0
                  maximum: 3600
                health-check-authentication:
                  description: "standard: health checks carry Waiter's credentials. Default: disabled."
                  type: string
                  enum:
                    - disabled
                    - standard
                health-check-grpc:
                  description: "false: checks over HTTP/2 do not ask the health service of gRPC."
                  type: boolean
                health-check-host:
                  description: The Host of health checks. Without it they ask for localhost with the port.
                  type: string
                health-check-interval-secs:
                  description: "Time between health checks. It is 60 while nobody uses the service, unless it is set. Default: 10."
                  type: integer
                  minimum: 5
                  maximum: 600
                health-check-max-consecutive-failures:
                  description: "An instance is stopped after so many failed checks in a row. With grace-period-secs 0 it never is. Default: 5."
                  type: integer
                  minimum: 1
                  maximum: 36
                health-check-port-index:
                  description: "Which port health checks ask: 0 is $PORT, 1 is $PORT1. Default: 0."
                  type: integer
                  minimum: 0
                  maximum: 9
                health-check-proto:
                  description: "What health checks speak. null: the same as backend-proto."
                  type: string
                  enum:
                    - http
                    - https
                    - h2
                    - h2c
                health-check-url:
                  description: "The path that tells whether an instance is healthy. Default: /status."
                  type: string
                hosts:
                  description: Further host names of the service. Each may have a path prefix.
                  type: array
                  items:
                    type: string
                https-redirect:
                  description: Whether requests without TLS are redirected to HTTPS. By default, visitors of a name with a certificate are.
                  type: boolean
                idle-timeout-mins:
                  description: "The service is stopped after so long without a request. 0: never. Default: 30."
                  type: integer
                  minimum: 0
                  maximum: 43200
                image:
                  description: The container image. It must listen on $PORT, which is 8080 unless env sets it.
                  type: string
                  maxLength: 1024
                instance-expiry-mins:
                  description: "Older instances are replaced. 0: never. Default: 7200."
                  type: integer
                  minimum: 0
                internal:
                  description: Only callers in the cluster reach the service, and only by its DNS names. No Ingress does.
                  type: boolean
                interstitial-secs:
                  description: "For so long at most, browsers are redirected to a page even before a quick start. Prefer starting-page. Default: 0."
                  type: integer
                  minimum: 0
                  maximum: 3600
                jitter-threshold:
                  description: "The number of instances changes only if the wanted number differs from it by this or more. Default: 0.5."
                  type: number
                keep:
                  description: Directories of the image, such as /data, that live in the volume of data-directory.
                  type: array
                  items:
                    type: string
                keep-warm-secs:
                  description: The last instance stays at least so long after the last request. The scaling policy does not change.
                  type: integer
                  minimum: 1
                  maximum: 604800
                kpa-activation-scale:
                  description: "With kpa: the fewest instances while there is load. Default: 1."
                  type: integer
                  minimum: 1
                  maximum: 2000
                kpa-initial-scale:
                  description: "With kpa: how many instances a new service starts. Default: 1."
                  type: integer
                  minimum: 1
                  maximum: 2000
                kpa-max-scale-down-rate:
                  description: "With kpa: one decision divides the instances by at most this. Default: 2."
                  type: number
                kpa-max-scale-up-rate:
                  description: "With kpa: one decision multiplies the instances by at most this. Default: 1000."
                  type: number
                kpa-metric:
                  description: "With kpa: concurrency (the default) or rps, requests per second."
                  type: string
                  enum:
                    - concurrency
                    - rps
                kpa-metric-aggregation-algorithm:
                  description: "With kpa: how a window is averaged: linear (the default) or weighted-exponential."
                  type: string
                  enum:
                    - linear
                    - weighted-exponential
                kpa-panic-threshold-percentage:
                  description: "With kpa: panic begins when the load is this percentage of the target. Default: 200."
                  type: number
                kpa-panic-window-percentage:
                  description: "With kpa: the panic window as a percentage of the stable window. Default: 10."
                  type: number
                kpa-scale-down-delay-secs:
                  description: "With kpa: how long the load must be lower before instances stop. Default: 0."
                  type: integer
                  minimum: 0
                  maximum: 3600
                kpa-scale-to-zero-retention-secs:
                  description: "With kpa: how much longer the last instance stays. Default: 0."
                  type: integer
                  minimum: 0
                  maximum: 3600
                kpa-target:
                  description: "With kpa: the metric of a full instance. Default: concurrency-level, or 200 for rps."
                  type: number
                kpa-target-utilization-percentage:
                  description: "With kpa: the percentage of kpa-target to aim at. Default: 70."
                  type: number
                kpa-window-secs:
                  description: "With kpa: the stable window. Default: 60."
                  type: integer
                  minimum: 6
                  maximum: 3600
                links:
                  description: "Variables that get the URL of another object of this namespace, such as {API_URL: shop-api}."
                  type: object
                  additionalProperties:
                    type: string
                load-balancing:
                  description: "Which instance gets a request: oldest, youngest, random, least-loaded, round-robin. Default: oldest."
                  type: string
                  enum:
                    - oldest
                    - youngest
                    - random
                    - least-loaded
                    - round-robin
                maintenance:
                  description: '{"message": "…"}: all requests get 503 with this message.'
                  type: object
                  required:
                    - message
                  properties:
                    message:
                      type: string
                max-instances:
                  description: "There are never more instances, except on unreachable hosts. Default: 500."
                  type: integer
                  minimum: 1
                  maximum: 2000
                max-queue-length:
                  description: "How many requests may wait for an instance. Further ones get 503. Default: 1000000."
                  type: integer
                  minimum: 1
                mem:
                  description: "MiB that each pod may use. Default: 256."
                  type: number
                metadata:
                  description: Labels of your own, by which /apps and /tokens can filter.
                  type: object
                  additionalProperties:
                    type: string
                metric-group:
                  description: A label of its metrics. Without it metric-group-mappings decides, else it is other.
                  type: string
                migrate-under-tags:
                  description: The tags whose code copes with the data that later release steps migrate.
                  type: array
                  items:
                    type: string
                min-instances:
                  description: "The fewest instances. Default: 0, or 1 with the scaling policy waiter."
                  type: integer
                  minimum: 0
                  maximum: 2000
                name:
                  description: "A name for people. It is part of the names of the pods. Default: the name of the object."
                  type: string
                  maxLength: 256
                no-wake:
                  description: Rules for requests that neither start the service nor keep it running.
                  type: array
                  items:
                    type: object
                    properties:
                      path:
                        type: string
                      methods:
                        type: array
                        items:
                          type: string
                      user-agent:
                        type: string
                      status:
                        type: integer
                      body:
                        type: string
                      content-type:
                        type: string
                node-selector:
                  description: Labels that a Kubernetes node must have to run the pods.
                  type: object
                  additionalProperties:
                    type: string
                own-paths:
                  description: "true: the application also serves paths that Waiter otherwise answers, such as /token."
                  type: boolean
                permitted-user:
                  description: "Who may use the service. *: everybody who is logged in. Default: *."
                  type: string
                  maxLength: 256
                pod-template:
                  description: "Further fields of the pods: volumes, sidecars, affinity."
                  type: object
                  x-kubernetes-preserve-unknown-fields: true
                ports:
                  description: "How many ports an instance gets: $PORT, $PORT1 … Default: 1."
                  type: integer
                  minimum: 1
                  maximum: 10
                price:
                  description: "With adaptive: how many instance-seconds you pay to save one second of waiting. Default: 15."
                  type: number
                queue-timeout-ms:
                  description: "How long a request may wait for an instance. Default: 300000."
                  type: integer
                  minimum: 0
                  maximum: 3600000
                release-cmd:
                  description: A shell command, such as a migration, that must succeed before the first pod of a new version starts.
                  type: string
                  maxLength: 16384
                restart-backoff-factor:
                  description: "The pause between failed starts grows by this factor, up to a minute. Default: 2."
                  type: number
                routing-mode:
                  description: "headless and the two ingress- modes: clients connect to the instances directly. Default: default."
                  type: string
                  enum:
                    - default
                    - waiter-router
                    - headless
                    - ingress-distributed
                    - ingress-centralized
                scale-down-factor:
                  description: "When scaling down, the fraction of the gap to the wanted number that is closed each second. Default: 0.001."
                  type: number
                scale-factor:
                  description: "Wanted instances = outstanding requests × scale-factor / concurrency-level. Default: 1."
                  type: number
                scale-up-factor:
                  description: "When scaling up, the fraction of the gap to the wanted number that is closed each second. Default: 0.1."
                  type: number
                scaling-policy:
                  description: "adaptive, kpa or waiter. Default: adaptive."
                  type: string
                  enum:
                    - adaptive
                    - kpa
                    - waiter
                scaling-priority:
                  description: "Its weight among the services of its user in a full cluster. Default: 1."
                  type: integer
                  minimum: 1
                  maximum: 100
                schedule:
                  description: The times at which instances are kept, or a path is called.
                  type: array
                  items:
                    type: object
                    required:
                      - cron
                    properties:
                      cron:
                        type: string
                      time-zone:
                        type: string
                      instances:
                        type: integer
                      duration-mins:
                        type: integer
                      call:
                        type: string
                      method:
                        type: string
                      timeout-secs:
                        type: integer
                secrets:
                  description: Secrets that pods get as variables or files.
                  type: array
                  items:
                    type: object
                    required:
                      - name
                    properties:
                      name:
                        type: string
                        description: Its name in this namespace. Without key and path, each key becomes a variable.
                      key:
                        type: string
                        description: The only key to use. It becomes the variable in env, or the file at path.
                      env:
                        type: string
                        description: The name of the variable that gets the value of key.
                      path:
                        type: string
                        description: The directory in which each key becomes a file. With key, the path of its file.
                service-account:
                  description: The Kubernetes service account of the pods. Without it they get no API token.
                  type: string
                session-idle-secs:
                  description: "With affinity: an instance stays until its sessions have been idle for so long. Default: 300."
                  type: integer
                  minimum: 1
                  maximum: 604800
                single-instance:
                  description: At most one instance of the token exists at any time.
                  type: boolean
                socket-timeout-ms:
                  description: "How long an instance may stay silent before it responds. Default: 900000."
                  type: integer
                  minimum: 0
                  maximum: 3600000
                stale-timeout-mins:
                  description: "How long a superseded version is kept after the fallback period. Default: 15."
                  type: integer
                  minimum: 0
                  maximum: 240
                standby:
                  description: "false: the last instance stops even if its host has room for standby."
                  type: boolean
                starting-page:
                  description: "true: a browser that has waited 2 s for a start gets a page that says so."
                  type: boolean
                stream-close-secs:
                  description: "How long streams stay open on an instance that must end before the next one starts. Default: 5."
                  type: integer
                  minimum: 0
                  maximum: 3600
                streaming-timeout-ms:
                  description: "How long the transfer of a body may stall. Default: 60000."
                  type: integer
                  minimum: 0
                  maximum: 3600000
                termination-grace-period-secs:
                  description: "Time between SIGTERM and SIGKILL, at least 3 s. Default: 30."
                  type: integer
                  minimum: 0
                  maximum: 300
                tolerations:
                  description: Taints of Kubernetes nodes that the pods tolerate, written as in a pod spec.
                  type: array
                  items:
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                traffic-split:
                  description: The share of requests that the newest version gets. The previous version gets the rest.
                  type: object
                  required:
                    - percent
                  properties:
                    percent:
                      type: number
                      minimum: 0
                      maximum: 100
                    sticky:
                      type: string
                version:
                  description: "Any text. Another version is another service. Default: the image's tag and a hash of the parameters."
                  type: string
                  maxLength: 256
                version-host:
                  description: The host name that a tag or a trial sees. By default, Waiter finds out what it accepts.
                  type: string
                  enum:
                    - address
                    - token
                wakes:
                  description: Other objects of this namespace that start with this one, and stay while it is in use.
                  type: array
                  items:
                    type: string
                wear:
                  description: "With adaptive: what a start costs besides its time, in instance-seconds. Default: 10."
                  type: number
                withdraw-bad-versions:
                  description: "false: a bad version is not withdrawn, and keeps its requests. Default: true."
                  type: boolean
                tags:
                  description: Names for versions. A tag keeps its version, and lets all callers of the token reach it.
                  type: array
                  items:
                    type: object
                    required:
                      - name
                    properties:
                      name:
                        type: string
                        maxLength: 63
                      version:
                        type: string
                        description: "The version parameter or the id of a version. Default: that of this spec."
                  maxItems: 10
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - name
            status:
              description: What Waiter has made of the spec.
              default:
                observedGeneration: -1
                conditions:
                  - type: Ready
                    status: Unknown
                    reason: NotSeen
                    message: Waiter has not seen this object. If that lasts, check that Waiter runs, and that this namespace is in objectNamespaces of its Helm chart, or in object-namespaces of its configuration.
              type: object
              properties:
                observedGeneration:
                  type: integer
                  description: The generation of the spec that this status describes.
                token:
                  type: string
                  description: The name of the token, for the waiter command and the header x-waiter-token.
                url:
                  type: string
                  description: The address of the service.
                servingVersion:
                  type: string
                  description: The version that gets the requests.
                instances:
                  type: integer
                  description: The healthy instances of the serving version.
                output:
                  type: string
                  description: The last output of ended pods, while the annotation waiter/show-output is true.
                releaseSteps:
                  description: The runs of release-cmd, newest first.
                  type: array
                  items:
                    type: object
                    required:
                      - version
                      - state
                      - task
                      - startTime
                      - key
                      - serviceId
                    properties:
                      version:
                        type: string
                      state:
                        type: string
                        description: "One of: running, unreachable, succeeded, failed, unknown, dismissed."
                      reason:
                        type: string
                        description: Why the step waits, or has not succeeded.
                      task:
                        type: string
                        description: The value for the annotation waiter/retry-step, and of the pod label waiter/task.
                      pod:
                        type: string
                        description: The pod that runs the command. Without it, the command has not begun.
                      startTime:
                        type: string
                        format: date-time
                      key:
                        type: string
                        description: A hash of the version, the image and the command.
                      serviceId:
                        type: string
                      hasDataDirectory:
                        type: boolean
                tags:
                  description: The tags, with their addresses.
                  type: array
                  items:
                    type: object
                    required:
                      - name
                    properties:
                      name:
                        type: string
                      version:
                        type: string
                      id:
                        type: string
                        description: Names the code and the settings of the version.
                      token:
                        type: string
                        description: The value for the header x-waiter-token.
                      url:
                        type: string
                        description: The address of the tag, if one of the hosts can have one.
                      problem:
                        type: string
                        description: Why the tag is not set as the spec says, or does not answer.
                conditions:
                  description: Ready is true if the spec serves, or would at the next request. Else Reconciling or Stalled is.
                  type: array
                  items:
                    type: object
                    required:
                      - type
                      - status
                    properties:
                      type:
                        type: string
                      status:
                        type: string
                        enum:
                          - "True"
                          - "False"
                          - Unknown
                      reason:
                        type: string
                      message:
                        type: string
                      observedGeneration:
                        type: integer
                      lastTransitionTime:
                        type: string
                        format: date-time
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - type
