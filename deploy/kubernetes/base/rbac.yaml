# Generated from deploy/helm/waiter by `npm run gen:manifests`.
# Control nodes manage the pods of services. Routers have no access to the Kubernetes API.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: waiter-control
  namespace: "waiter"
  labels: { app.kubernetes.io/name: waiter }
---
# Whoever may create pods in a namespace may also write its WaiterToken objects. Kubernetes adds this role to `edit` and
# `admin`, and the next one to `view` too. Neither grants Waiter anything.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: waiter:waitertokens-edit
  labels:
    app.kubernetes.io/name: waiter
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
rules:
  - apiGroups: [ waiter.internal ]
    resources: [ waitertokens ]
    verbs: [ create, update, patch, delete, deletecollection ]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: waiter:waitertokens-view
  labels:
    app.kubernetes.io/name: waiter
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
  - apiGroups: [ waiter.internal ]
    resources: [ waitertokens ]
    verbs: [ get, list, watch ]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: waiter-control
  namespace: "waiter-services"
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
    verbs: [ list ]
  - apiGroups: [ "" ]
    resources: [ pods/resize ] # for standby
    verbs: [ patch ]
  - apiGroups: [ "" ]
    resources: [ limitranges ] # for standby
    verbs: [ list ]
  - apiGroups: [ metrics.k8s.io ]
    resources: [ pods ] # for memory and CPU in the statistics
    verbs: [ list ]
  - apiGroups: [ coordination.k8s.io ]
    resources: [ leases ]
    verbs: [ get, create, update ]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: waiter-dns-names
  namespace: "waiter-tokens"
  labels: { app.kubernetes.io/name: waiter }
rules:
  - apiGroups: [ "" ]
    resources: [ services ]
    verbs: [ list, watch, create, patch, delete ]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: waiter-control
  namespace: "waiter-services"
  labels: { app.kubernetes.io/name: waiter }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: waiter-control }
subjects:
  - { kind: ServiceAccount, name: waiter-control, namespace: "waiter" }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: waiter-dns-names
  namespace: "waiter-tokens"
  labels: { app.kubernetes.io/name: waiter }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: waiter-dns-names }
subjects:
  - { kind: ServiceAccount, name: waiter-control, namespace: "waiter" }
