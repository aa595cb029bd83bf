# Generated from deploy/helm/waiter by `npm run gen:manifests`.
# Creates the Secret `waiter` with random values, unless it exists. The other pods wait for it.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: waiter-create-secret
  namespace: "waiter"
  labels: { app.kubernetes.io/name: waiter }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: waiter-create-secret
  namespace: "waiter"
  labels: { app.kubernetes.io/name: waiter }
rules:
  - apiGroups: [ "" ]
    resources: [ secrets ]
    verbs: [ create ]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: waiter-create-secret
  namespace: "waiter"
  labels: { app.kubernetes.io/name: waiter }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: waiter-create-secret }
subjects:
  - { kind: ServiceAccount, name: waiter-create-secret, namespace: "waiter" }
---
# The finished Job stays, so that the cluster matches the manifests. A Job cannot be changed, so each version has its own name.
apiVersion: batch/v1
kind: Job
metadata:
  name: waiter-create-secret-8573ef9a
  namespace: "waiter"
  labels: { app.kubernetes.io/name: waiter }
spec:
  template:
    metadata:
      labels: { app.kubernetes.io/name: waiter }
    spec:
      serviceAccountName: waiter-create-secret
      restartPolicy: OnFailure
      enableServiceLinks: false
      # The pod meets the Pod Security Standard `restricted`.
      securityContext:
        runAsNonRoot: true
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: waiter
          image: "waiter"
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ ALL ] }
          command: [ node, /etc/waiter/scripts/create-secret.mjs, /var/run/secrets/kubernetes.io/serviceaccount ]
          resources:
            requests: { cpu: 50m, memory: 64Mi }
            limits: { memory: 128Mi }
          volumeMounts:
            - { name: scripts, mountPath: /etc/waiter/scripts, readOnly: true }
      volumes:
        - name: scripts
          configMap: { name: waiter-scripts }
