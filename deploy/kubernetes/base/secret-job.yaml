# Creates the Secret `waiter` with random values, unless it exists. The other pods wait for it.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: waiter-create-secret
  namespace: waiter
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: waiter-create-secret
  namespace: waiter
rules:
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: waiter-create-secret
  namespace: waiter
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: waiter-create-secret
subjects:
  - kind: ServiceAccount
    name: waiter-create-secret
    namespace: waiter
---
apiVersion: batch/v1
kind: Job
metadata:
  name: waiter-create-secret
  namespace: waiter
spec:
  # A Job cannot be changed, so it must be gone before another image is applied.
  ttlSecondsAfterFinished: 0
  template:
    spec:
      serviceAccountName: waiter-create-secret
      restartPolicy: OnFailure
      containers:
        - name: waiter
          image: waiter
          command: [node, /etc/waiter/create-secret.mjs, /var/run/secrets/kubernetes.io/serviceaccount]
          resources:
            requests: { cpu: 50m, memory: 64Mi }
            limits: { memory: 128Mi }
          volumeMounts:
            - { name: script, mountPath: /etc/waiter, readOnly: true }
      volumes:
        - name: script
          configMap: { name: waiter-create-secret }
