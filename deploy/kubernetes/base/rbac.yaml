# Control nodes manage the pods of services. Routers have no access to the Kubernetes API.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: waiter-control
  namespace: waiter
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: waiter-control
  namespace: waiter-services
rules:
  - apiGroups: [apps]
    resources: [replicasets]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [""]
    resources: [secrets] # for `waiter secrets`; Waiter never reads a Secret
    verbs: [create, update, delete]
  - apiGroups: [""]
    resources: [pods]
    verbs: [list, watch, patch, delete]
  - apiGroups: [""]
    resources: [pods/log]
    verbs: [get]
  - apiGroups: [""]
    resources: [events]
    verbs: [list]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, create, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: waiter-control
  namespace: waiter-services
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: waiter-control
subjects:
  - kind: ServiceAccount
    name: waiter-control
    namespace: waiter
