# Generated from deploy/helm/waiter by `npm run gen:manifests`.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: waiter-control
  namespace: "waiter"
  labels: { app.kubernetes.io/name: waiter }
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/component: control }
---
# Control pods record in an annotation here that the cluster exists, so that a pod with a lost volume starts no second one.
apiVersion: v1
kind: ConfigMap
metadata:
  name: waiter-bootstrap
  namespace: "waiter"
  labels: { app.kubernetes.io/name: waiter }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: waiter-bootstrap
  namespace: "waiter"
  labels: { app.kubernetes.io/name: waiter }
rules:
  - apiGroups: [ "" ]
    resources: [ configmaps ]
    resourceNames: [ waiter-bootstrap ]
    verbs: [ get, patch ]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: waiter-bootstrap
  namespace: "waiter"
  labels: { app.kubernetes.io/name: waiter }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: waiter-bootstrap }
subjects:
  - { kind: ServiceAccount, name: waiter-control, namespace: "waiter" }
---
apiVersion: v1
kind: Service
metadata:
  name: waiter-control
  namespace: "waiter"
  labels: { app.kubernetes.io/name: waiter }
spec:
  clusterIP: None
  # Control nodes must find each other to get ready.
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/component: control }
  ports:
    - { name: http, port: 9091 }
    - { name: grpc, port: 9190 }
    - { name: raft, port: 9191 }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: waiter-control
  namespace: "waiter"
  labels: { app.kubernetes.io/name: waiter }
spec:
  serviceName: waiter-control
  replicas: 3
  # After an outage no pod gets ready without a quorum, so they must start together.
  podManagementPolicy: Parallel
  # Cluster DNS may return the old address of a restarted pod for 30 s. The next pod must not stop before then.
  minReadySeconds: 35
  selector:
    matchLabels: { app.kubernetes.io/component: control }
  template:
    metadata:
      labels: { app.kubernetes.io/name: waiter, app.kubernetes.io/component: control }
    spec:
      serviceAccountName: waiter-control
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
                    app.kubernetes.io/component: control
                topologyKey: topology.kubernetes.io/zone
              weight: 100
      terminationGracePeriodSeconds: 130
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/component: control }
      initContainers:
        - name: bootstrap-once
          image: "waiter"
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ ALL ] }
          command: [ node, /etc/waiter/scripts/bootstrap-once.mjs, /var/run/secrets/kubernetes.io/serviceaccount, /var/lib/waiter, $(POD_NAME) ]
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 250m
              memory: 512Mi
          volumeMounts:
            - { name: data, mountPath: /var/lib/waiter }
            - { name: scripts, mountPath: /etc/waiter/scripts, readOnly: true }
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
            - --bootstrap=waiter-control-0
            - --bootstrap-if=/var/lib/waiter/may-bootstrap
            - --roles=control
            - --advertise=$(POD_NAME).$(CONTROL_DOMAIN)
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
            # A control pod is not behind the Service `waiter`, so it need not wait until it is removed from it.
            - name: WAITER_SHUTDOWN_NOTICE_MS
              value: "0"
            - name: WAITER_SCHEDULER_CONFIG__KUBERNETES__DNS_SERVICE
              value: waiter-internal
          ports:
            - { name: http, containerPort: 9091 }
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 250m
              memory: 512Mi
          # There is no liveness probe: a failed process ends its container, and a restart cures neither overload nor a lost quorum.
          readinessProbe:
            httpGet: { port: http, path: "/status" }
            periodSeconds: 5
            timeoutSeconds: 17
          volumeMounts:
            - { name: data, mountPath: /var/lib/waiter }
            - { name: config, mountPath: /etc/waiter/config, readOnly: true }
            - { name: secret, mountPath: /etc/waiter/secret, readOnly: true }
            - { name: users, mountPath: /etc/waiter/users, readOnly: true }
            - { name: access, mountPath: /etc/waiter/access, readOnly: true }
      volumes:
        - name: scripts
          configMap: { name: waiter-scripts }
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
  volumeClaimTemplates:
    - metadata:
        name: data
        labels: { app.kubernetes.io/name: waiter }
      spec:
        accessModes: [ ReadWriteOnce ]
        resources:
          requests: { storage: 5Gi }
