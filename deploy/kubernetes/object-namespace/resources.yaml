# Generated from deploy/helm/waiter by `npm run gen:manifests`.
# Only Waiter reaches instances. A direct connection would bypass its logins and concurrency limits.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: waiter-instances
  labels: { app.kubernetes.io/name: waiter }
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/managed-by: waiter }
  policyTypes: [ Ingress ]
  ingress:
    - from:
        - namespaceSelector:
            matchLabels: { kubernetes.io/metadata.name: "waiter" }
          podSelector:
            matchLabels: { app.kubernetes.io/name: waiter }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: waiter-control
  labels: { app.kubernetes.io/name: waiter }
rules:
  - apiGroups: [ apps ]
    resources: [ replicasets ]
    verbs: [ get, list, watch, create, patch, delete ]
  - apiGroups: [ "" ]
    resources: [ secrets ] # for `waiter secrets` and the keys of links; Waiter never reads a Secret
    verbs: [ create, update, delete ]
  - apiGroups: [ "" ]
    resources: [ pods ]
    verbs: [ get, list, watch, create, patch, delete ] # get and create are for tasks and builds
  - apiGroups: [ "" ]
    resources: [ pods/log ]
    verbs: [ get ]
  - apiGroups: [ "" ]
    resources: [ persistentvolumeclaims ] # for data directories; only `waiter data remove` deletes one
    verbs: [ get, create, list, delete ]
  - apiGroups: [ "" ]
    resources: [ events ]
    verbs: [ list, create ]
  - apiGroups: [ "" ]
    resources: [ pods/resize ] # for standby
    verbs: [ patch ]
  - apiGroups: [ "" ]
    resources: [ limitranges ] # for standby
    verbs: [ list ]
  - apiGroups: [ metrics.k8s.io ]
    resources: [ pods ] # for memory and CPU in the statistics
    verbs: [ list ]
  - apiGroups: [ "" ]
    resources: [ services ] # for the DNS names of objects
    verbs: [ list, watch, create, patch, delete ]
  - apiGroups: [ waiter.internal ]
    resources: [ waitertokens ]
    verbs: [ list, watch ]
  - apiGroups: [ waiter.internal ]
    resources: [ waitertokens/status ]
    verbs: [ patch ]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: waiter-control
  labels: { app.kubernetes.io/name: waiter }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: waiter-control }
subjects:
  - { kind: ServiceAccount, name: waiter-control, namespace: "waiter" }
