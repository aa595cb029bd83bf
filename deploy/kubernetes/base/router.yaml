# Generated from deploy/helm/waiter by `npm run gen:manifests`.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: waiter-router
  namespace: "waiter"
  labels: { app.kubernetes.io/name: waiter }
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/component: router }
---
apiVersion: v1
kind: Service
metadata:
  name: waiter
  namespace: "waiter"
  labels: { app.kubernetes.io/name: waiter }
spec:
  type: ClusterIP
  ipFamilyPolicy: PreferDualStack
  selector: { app.kubernetes.io/component: router }
  ports:
    - { name: http, port: 80, targetPort: http }
---
# The DNS names of tokens lead here, and internal services answer only here. Send no Ingress to this Service.
apiVersion: v1
kind: Service
metadata:
  name: waiter-internal
  namespace: "waiter"
  labels: { app.kubernetes.io/name: waiter }
spec:
  ipFamilyPolicy: PreferDualStack
  selector: { app.kubernetes.io/component: router }
  ports:
    - { name: internal, port: 80, targetPort: 9091 }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: waiter-router
  namespace: "waiter"
  labels: { app.kubernetes.io/name: waiter }
spec:
  # The HorizontalPodAutoscaler sets the replicas.
  minReadySeconds: 5
  strategy:
    rollingUpdate: { maxUnavailable: 0, maxSurge: 25% }
  selector:
    matchLabels: { app.kubernetes.io/component: router }
  template:
    metadata:
      labels: { app.kubernetes.io/name: waiter, app.kubernetes.io/component: router }
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # The pod meets the Pod Security Standard `restricted`.
      securityContext:
        runAsNonRoot: true
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - podAffinityTerm:
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/component: router
                topologyKey: topology.kubernetes.io/zone
              weight: 100
      terminationGracePeriodSeconds: 130
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/component: router }
          # A rollout must not count the routers that it replaces.
          matchLabelKeys: [ pod-template-hash ]
      containers:
        - name: waiter
          image: "waiter"
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ ALL ] }
          args:
            - up
            - --roles=router
            - --advertise=$(POD_IP)
            # The kubelet restarts the container.
            - --no-launcher
            - --name=$(POD_NAME)
            - --join=waiter-control-0.$(CONTROL_DOMAIN):9190
            - --join=waiter-control-1.$(CONTROL_DOMAIN):9190
            - --join=waiter-control-2.$(CONTROL_DOMAIN):9190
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
            - name: WAITER_PUBLIC_PORT
              value: "9080"
            - name: WAITER_SCHEDULER_CONFIG__KUBERNETES__DNS_SERVICE
              value: waiter-internal
          ports:
            - { name: http, containerPort: 9080 }
            - { name: internal, containerPort: 9091 }
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 250m
              memory: 256Mi
          # A router listens once it has read the store. A restart makes it ask for the control nodes' addresses again.
          startupProbe:
            tcpSocket: { port: http }
            periodSeconds: 2
            failureThreshold: 90
          # There is no liveness probe: a failed process ends its container, and a restart cures neither overload nor a lost quorum.
          readinessProbe:
            httpGet: { port: http, path: "/ready?unless-all=true" }
            periodSeconds: 5
            # A frozen router leaves the Service within 18 s. Removing a slow one would overload the others, so one probe
            # gets all of that time. A terminating pod is removed without this probe.
            timeoutSeconds: 13
            failureThreshold: 1
          volumeMounts:
            - { name: data, mountPath: /var/lib/waiter }
            - { name: config, mountPath: /etc/waiter/config, readOnly: true }
            - { name: secret, mountPath: /etc/waiter/secret, readOnly: true }
            - { name: users, mountPath: /etc/waiter/users, readOnly: true }
            - { name: access, mountPath: /etc/waiter/access, readOnly: true }
      volumes:
        # Room for the request log, and for a backup that is being restored.
        - name: data
          emptyDir:
            sizeLimit: 5Gi
        - name: config
          configMap: { name: waiter-config }
        - name: secret
          secret:
            secretName: "waiter"
            items:
              - { key: passwords, path: passwords }
              - { key: api-keys, path: api-keys }
        # A kustomization may leave out `waiter-users` and `waiter-access`.
        - name: users
          secret: { secretName: waiter-users, optional: true }
        - name: access
          configMap: { name: waiter-access, optional: true }
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: waiter-router
  namespace: "waiter"
  labels: { app.kubernetes.io/name: waiter }
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: waiter-router }
  minReplicas: 2
  maxReplicas: 20
  metrics:
    # A router process can use one core.
    - type: Resource
      resource:
        name: cpu
        target: { type: AverageValue, averageValue: 500m }
